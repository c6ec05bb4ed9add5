package doctor

import (
	"context"
	"maps"
	"slices"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/operation"
)

// installationSelector is the label selector for the objects of Rollcall's installation.
const installationSelector = "app.kubernetes.io/part-of=rollcall"

// imageUsers maps each image to the objects that run it, such as "CronJob verify".
type imageUsers map[string][]string

func (u imageUsers) add(object string, containers []corev1.Container) {
	for _, c := range containers {
		// Skip the container that tests an upgrade's image, because its image is a workflow parameter.
		if !strings.Contains(c.Image, "{{") && !slices.Contains(u[c.Image], object) {
			u[c.Image] = append(u[c.Image], object)
		}
	}
}

// checkTemplates checks that every operation has the templates from which it is started (a CronJob, and with Argo a WorkflowTemplate), and
// that all templates use the same image.
func (e *examination) checkTemplates(ctx context.Context) {
	const check = diag.JobTemplates
	ns := e.session.Clients.Namespace
	templatesByImage := imageUsers{}
	e.checkArgo(ctx, templatesByImage)
	cronJobs, err := e.session.Clients.Kube.BatchV1().CronJobs(ns).List(ctx, metav1.ListOptions{})
	if err != nil {
		e.report(check, diag.Unknown, "cannot list CronJobs: %v", err)
		return
	}
	names := []string{"verify"}
	for _, op := range operation.Submittable() {
		names = append(names, string(op.Name))
	}
	missing := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return slices.ContainsFunc(cronJobs.Items, func(cronJob batchv1.CronJob) bool { return cronJob.Name == name })
	})
	if len(missing) > 0 {
		e.reportWithFix(check, diag.Failed, e.reinstallAdvice(ctx), "these CronJobs do not exist: %s", strings.Join(missing, ", "))
	} else {
		e.report(check, diag.OK, "all %d exist", len(names))
	}
	for _, cronJob := range cronJobs.Items {
		if cronJob.Labels["app.kubernetes.io/part-of"] == "rollcall" {
			templatesByImage.add("CronJob "+cronJob.Name, cronJob.Spec.JobTemplate.Spec.Template.Spec.Containers)
			e.plannedPods = append(e.plannedPods, plannedPod{"CronJob " + cronJob.Name, cronJob.Spec.JobTemplate.Spec.Template})
		}
	}
	e.checkImageVersions(ctx, templatesByImage)
}

func (e *examination) checkImageVersions(ctx context.Context, templatesByImage imageUsers) {
	switch images := slices.Sorted(maps.Keys(templatesByImage)); len(images) {
	case 0: // checkTemplates has reported that the templates are missing
	case 1:
		e.report(diag.Image, diag.OK, "all templates use %s", images[0])
	default:
		for i, image := range images {
			images[i] += " in " + strings.Join(slices.Sorted(slices.Values(templatesByImage[image])), ", ")
		}
		e.reportWithFix(diag.Image, diag.Failed, e.reinstallAdvice(ctx), "versions are mixed: %s", strings.Join(images, "; "))
	}
}
