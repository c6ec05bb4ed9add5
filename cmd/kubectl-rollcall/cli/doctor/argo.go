package doctor

import (
	"context"
	"fmt"
	"time"

	wfv1 "github.com/argoproj/argo-workflows/v3/pkg/apis/workflow/v1alpha1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/crds"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// staleAfter is the age at which a Workflow without a phase indicates that no controller is running.
const staleAfter = 20 * time.Second

func argoResource(name string) schema.GroupVersionResource {
	return wfv1.SchemeGroupVersion.WithResource(name)
}

// checkArgo checks the WorkflowTemplates and the Argo controller, and adds the templates' images to users.
func (x *examination) checkArgo(ctx context.Context, users imageUsers) {
	const check, asJobs = "workflow templates", "so operations run as Jobs (docs/guides/without-argo.md)"
	ns := x.session.Clients.Namespace
	// Argo CD serves the same API group.
	served, err := x.session.Clients.Kube.Discovery().ServerResourcesForGroupVersion(wfv1.SchemeGroupVersion.String())
	if apierrors.IsNotFound(err) || (err == nil && !crds.Serves(served, "workflowtemplates")) {
		x.note("Argo", Absent, "Argo Workflows is not installed, "+asJobs)
		return
	}
	var problems []string
	for _, o := range operation.Templates() {
		name := string(o.Name)
		object, err := x.session.Clients.Dynamic.Resource(argoResource("workflowtemplates")).Namespace(ns).
			Get(ctx, name, metav1.GetOptions{})
		var t wfv1.WorkflowTemplate
		if err == nil {
			err = runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &t)
		}
		switch {
		case apierrors.IsNotFound(err):
			problems = append(problems, fmt.Sprintf("WorkflowTemplate %s: %v", name, err))
			continue
		case err != nil:
			x.note(check, Unknown, "cannot read WorkflowTemplate %s: %v", name, err)
			return
		}
		x.usesArgo = true
		plannedPods, err := workflowPods(&t)
		if err != nil {
			problems = append(problems, fmt.Sprintf("WorkflowTemplate %s has an invalid podSpecPatch: %v", name, err))
		}
		x.plannedPods = append(x.plannedPods, plannedPods...)
		for _, p := range o.Parameters() {
			if t.Spec.Arguments.GetParameterByName(p.Name) == nil {
				problems = append(problems, fmt.Sprintf("WorkflowTemplate %s lacks the parameter %s", name, p.Name))
			}
		}
		for _, template := range t.Spec.Templates {
			if template.ContainerSet != nil {
				users.add("WorkflowTemplate "+name, template.ContainerSet.GetContainers())
			}
		}
	}
	if !x.usesArgo {
		x.note("Argo", Absent, "the namespace has no WorkflowTemplates of Rollcall, "+asJobs)
		return
	}
	x.addProblems(check, fmt.Sprintf("all %d exist", len(operation.Templates())), x.reinstall(ctx), problems)
	x.checkArgoController(ctx)
}

func (x *examination) checkArgoController(ctx context.Context) {
	l, err := x.session.Clients.Dynamic.Resource(argoResource("workflows")).Namespace(x.session.Clients.Namespace).
		List(ctx, metav1.ListOptions{})
	if err != nil {
		x.note("Argo", Unknown, "cannot list workflows: %v", err)
		return
	}
	var problems []string
	for _, w := range l.Items {
		phase, _, _ := unstructured.NestedString(w.Object, "status", "phase")
		if phase == "" && time.Since(w.GetCreationTimestamp().Time) > staleAfter {
			problems = append(problems, fmt.Sprintf("workflow %s was created at %s, and no controller has started it",
				w.GetName(), w.GetCreationTimestamp().UTC().Format(time.RFC3339)))
		}
	}
	x.addProblems("Argo", "no workflow is waiting for a controller",
		remedy.New("check that the controller is running and watches this namespace: %s",
			remedy.Kubectl("get deployment workflow-controller").In("argo")), problems)
}
