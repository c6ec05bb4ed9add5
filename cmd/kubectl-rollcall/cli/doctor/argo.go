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
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// workflowStartTimeout is the age at which a Workflow without a phase indicates that no Argo controller is running.
const workflowStartTimeout = 20 * time.Second

func argoResource(name string) schema.GroupVersionResource {
	return wfv1.SchemeGroupVersion.WithResource(name)
}

// checkArgo checks the WorkflowTemplates and the Argo controller. It also records in templatesByImage which image each template runs.
func (e *examination) checkArgo(ctx context.Context, templatesByImage imageUsers) {
	const check, asJobs = diag.WorkflowTemplates, "so operations run as Jobs (docs/guides/run-operations.md)"
	ns := e.session.Clients.Namespace
	// Check for the resource and not only for the API group, because Argo CD serves the same group.
	served, err := e.session.Clients.Kube.Discovery().ServerResourcesForGroupVersion(wfv1.SchemeGroupVersion.String())
	if apierrors.IsNotFound(err) || (err == nil && !crds.Serves(served, "workflowtemplates")) {
		e.report(diag.Argo, diag.Absent, "Argo Workflows is not installed, "+asJobs)
		return
	}
	var problems []string
	for _, op := range operation.AllWithTemplates() {
		name := string(op.Name)
		object, err := e.session.Clients.Dynamic.Resource(argoResource("workflowtemplates")).Namespace(ns).
			Get(ctx, name, metav1.GetOptions{})
		var workflowTemplate wfv1.WorkflowTemplate
		if err == nil {
			err = runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &workflowTemplate)
		}
		switch {
		case apierrors.IsNotFound(err):
			problems = append(problems, fmt.Sprintf("WorkflowTemplate %s: %v", name, err))
			continue
		case err != nil:
			e.report(check, diag.Unknown, "cannot read WorkflowTemplate %s: %v", name, err)
			return
		}
		e.usesArgo = true
		plannedPods, err := workflowPods(&workflowTemplate)
		if err != nil {
			problems = append(problems, fmt.Sprintf("WorkflowTemplate %s has an invalid podSpecPatch: %v", name, err))
		}
		e.plannedPods = append(e.plannedPods, plannedPods...)
		for _, param := range op.Parameters() {
			if workflowTemplate.Spec.Arguments.GetParameterByName(param.Name) == nil {
				problems = append(problems, fmt.Sprintf("WorkflowTemplate %s lacks the parameter %s", name, param.Name))
			}
		}
		for _, template := range workflowTemplate.Spec.Templates {
			if template.Container != nil {
				templatesByImage.add("WorkflowTemplate "+name, containersOf(template))
			}
		}
	}
	if !e.usesArgo {
		e.report(diag.Argo, diag.Absent, "the namespace has no WorkflowTemplates of Rollcall, "+asJobs)
		return
	}
	e.reportProblems(check, fmt.Sprintf("all %d exist", len(operation.AllWithTemplates())), e.reinstallAdvice(ctx), problems)
	e.checkArgoController(ctx)
}

func (e *examination) checkArgoController(ctx context.Context) {
	workflows, err := e.session.Clients.Dynamic.Resource(argoResource("workflows")).Namespace(e.session.Clients.Namespace).
		List(ctx, metav1.ListOptions{})
	if err != nil {
		e.report(diag.Argo, diag.Unknown, "cannot list workflows: %v", err)
		return
	}
	var problems []string
	for _, workflow := range workflows.Items {
		phase, _, _ := unstructured.NestedString(workflow.Object, "status", "phase")
		if phase == "" && time.Since(workflow.GetCreationTimestamp().Time) > workflowStartTimeout {
			problems = append(problems, fmt.Sprintf("workflow %s was created at %s, and no controller has started it",
				workflow.GetName(), workflow.GetCreationTimestamp().UTC().Format(time.RFC3339)))
		}
	}
	e.reportProblems(diag.Argo, "no workflow is waiting for a controller",
		remedy.New("check that the controller is running and watches this namespace: %s",
			remedy.Kubectl("get deployment workflow-controller").InNamespace("argo")), problems)
}
