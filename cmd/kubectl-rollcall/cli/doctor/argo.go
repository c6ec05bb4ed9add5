package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/rollcall-dev/rollcall/internal/operation"
)

// staleAfter is when a new workflow without a phase means that no controller works.
const staleAfter = 20 * time.Second

// templateNames are the WorkflowTemplates that runs need: one for each operation, and repair.
func templateNames() (names []string) {
	for _, o := range operation.Templates() {
		names = append(names, string(o.Name))
	}
	slices.Sort(names)
	return names
}

func (x *examination) argo(ctx context.Context) {
	ns := x.d.Clients.Namespace
	images := map[string][]string{} // by image, who uses it
	defer func() { x.versions(ctx, images) }()
	if _, err := x.d.Clients.Kube.Discovery().ServerResourcesForGroupVersion("argoproj.io/v1alpha1"); apierrors.IsNotFound(err) {
		x.add("Argo", Absent, "optional: install Argo Workflows, then run kubectl apply -f install-argo.yaml", "Argo Workflows is not installed, so operations run as Jobs (docs/guides/without-argo.md)")
		return
	}
	resource := func(name string) schema.GroupVersionResource {
		return schema.GroupVersionResource{Group: "argoproj.io", Version: "v1alpha1", Resource: name}
	}
	var problems []string
	for _, name := range templateNames() {
		t, err := x.d.Clients.Dynamic.Resource(resource("workflowtemplates")).Namespace(ns).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			problems = append(problems, fmt.Sprintf("WorkflowTemplate %s: %v", name, err))
			continue
		}
		for _, image := range containers(t.Object) {
			if !strings.Contains(image, "{{") { // an upgrade's trial runs the chain's image, a parameter
				images[image] = append(images[image], "WorkflowTemplate "+name)
			}
		}
	}
	x.addProblems("workflow templates", fmt.Sprintf("all %d exist", len(templateNames())), "kubectl apply -f install-argo.yaml, or apply your overlay of this version's manifests/base", problems)

	if l, err := x.d.Clients.Dynamic.Resource(resource("workflows")).Namespace(ns).List(ctx, metav1.ListOptions{}); err != nil {
		x.add("Argo", Unknown, "install Argo Workflows, or use Jobs", "cannot list workflows: %v", err)
	} else {
		problems = nil
		for _, w := range l.Items {
			if phase, _, _ := unstructured.NestedString(w.Object, "status", "phase"); phase == "" && time.Since(w.GetCreationTimestamp().Time) > staleAfter {
				problems = append(problems, fmt.Sprintf("workflow %s was created at %s, and no controller has started it", w.GetName(), w.GetCreationTimestamp().UTC().Format(time.RFC3339)))
			}
		}
		x.addProblems("Argo", "no workflow is waiting for a controller", "check that the controller is running and watches this namespace: kubectl -n argo get deployment workflow-controller", problems)
	}
}

// versions looks whether all parts have one image. images are those of the templates.
func (x *examination) versions(ctx context.Context, images map[string][]string) {
	ns := x.d.Clients.Namespace
	jobs, err := x.d.Clients.Kube.BatchV1().CronJobs(ns).List(ctx, metav1.ListOptions{LabelSelector: "app.kubernetes.io/part-of=rollcall"})
	if err != nil {
		x.add("image", Unknown, "", "%v", err)
		return
	}
	for _, j := range jobs.Items {
		for _, c := range j.Spec.JobTemplate.Spec.Template.Spec.Containers {
			images[c.Image] = append(images[c.Image], "CronJob "+j.Name)
		}
	}
	var problems []string
	if len(images) > 1 {
		for image, users := range images {
			slices.Sort(users)
			problems = append(problems, fmt.Sprintf("%s in %s", image, strings.Join(slices.Compact(users), ", ")))
		}
		slices.Sort(problems)
		problems = []string{"versions are mixed: " + strings.Join(problems, "; ")}
	}
	one := "no template specifies an image"
	for image := range images {
		one = "all templates use " + image
	}
	x.addProblems("image", one, "apply all manifests with the same image", problems)
}

// containers returns the images of a workflow template's containers.
func containers(o map[string]any) (images []string) {
	templates, _, _ := unstructured.NestedSlice(o, "spec", "templates")
	for _, t := range templates {
		template, _ := t.(map[string]any)
		list, _, _ := unstructured.NestedSlice(template, "containerSet", "containers")
		for _, c := range list {
			if c, ok := c.(map[string]any); ok {
				images = append(images, fmt.Sprint(c["image"]))
			}
		}
	}
	return images
}
