package doctor

import (
	"context"
	"maps"
	"slices"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/operation"
)

// ownObjects selects the objects of Rollcall's installation, also those of the first release.
const ownObjects = "app.kubernetes.io/part-of=rollcall"

// imageUsers are the objects that run each image.
type imageUsers map[string][]string

func (u imageUsers) add(user string, containers []corev1.Container) {
	for _, c := range containers {
		// Skip the container that tests an upgrade's image, because its image is a workflow parameter.
		if !strings.Contains(c.Image, "{{") && !slices.Contains(u[c.Image], user) {
			u[c.Image] = append(u[c.Image], user)
		}
	}
}

// checkTemplates checks that every operation has its templates, and that all use one image.
func (x *examination) checkTemplates(ctx context.Context) {
	const check = "job templates"
	ns := x.session.Clients.Namespace
	users := imageUsers{}
	x.checkArgo(ctx, users)
	jobs, err := x.session.Clients.Kube.BatchV1().CronJobs(ns).List(ctx, metav1.ListOptions{})
	if err != nil {
		x.note(check, Unknown, "cannot list CronJobs: %v", err)
		return
	}
	names := []string{"verify"}
	for _, o := range operation.All {
		names = append(names, string(o.Name))
	}
	missing := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return slices.ContainsFunc(jobs.Items, func(j batchv1.CronJob) bool { return j.Name == name })
	})
	if len(missing) > 0 {
		x.add(check, Failed, x.reinstall(ctx), "these CronJobs do not exist: %s", strings.Join(missing, ", "))
	} else {
		x.note(check, OK, "all %d exist", len(names))
	}
	for _, j := range jobs.Items {
		if j.Labels["app.kubernetes.io/part-of"] == "rollcall" {
			users.add("CronJob "+j.Name, j.Spec.JobTemplate.Spec.Template.Spec.Containers)
			x.plannedPods = append(x.plannedPods, plannedPod{"CronJob " + j.Name, j.Spec.JobTemplate.Spec.Template})
		}
	}
	x.checkImageVersions(ctx, users)
}

func (x *examination) checkImageVersions(ctx context.Context, users imageUsers) {
	switch images := slices.Sorted(maps.Keys(users)); len(images) {
	case 0: // the missing templates are reported
	case 1:
		x.note("image", OK, "all templates use %s", images[0])
	default:
		for i, image := range images {
			images[i] += " in " + strings.Join(slices.Sorted(slices.Values(users[image])), ", ")
		}
		x.add("image", Failed, x.reinstall(ctx), "versions are mixed: %s", strings.Join(images, "; "))
	}
}
