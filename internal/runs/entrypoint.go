package runs

import (
	"slices"

	wfv1 "github.com/argoproj/argo-workflows/v3/pkg/apis/workflow/v1alpha1"
	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/step/spool"
)

// OneContainerTemplate names an alternative template in Rollcall's Argo WorkflowTemplates. The default entrypoint runs each step of an
// operation in its own container. This template runs all steps in one container, so its pod starts several seconds sooner.
const OneContainerTemplate = "one-container"

// fasterEntrypoint returns OneContainerTemplate if that template is equivalent to the WorkflowTemplate's default entrypoint, and "" otherwise.
// The two can differ, because an administrator may have patched only the default entrypoint, for example with a memory limit, a node selector
// or an additional step. A Workflow must not bypass such a patch.
func fasterEntrypoint(workflowTemplate *wfv1.WorkflowTemplate) string {
	perStep, single := workflowTemplate.GetTemplateByName(workflowTemplate.Spec.Entrypoint), workflowTemplate.GetTemplateByName(OneContainerTemplate)
	if perStep == nil || single == nil {
		return ""
	}
	if perStep.ContainerSet == nil || single.ContainerSet == nil || len(single.ContainerSet.Containers) == 0 {
		return ""
	}
	// Derive from the one-container template what an unpatched default entrypoint would be, and compare the two. The
	// first container becomes one container for each step of the operation. The other containers are helpers, and are
	// kept.
	expanded := single.DeepCopy()
	expanded.Name, expanded.Annotations, expanded.ContainerSet.Containers = perStep.Name, perStep.Annotations, nil
	for _, step := range operation.Get(workflowTemplate.Name).StepNames() {
		container := single.ContainerSet.Containers[0]
		container.Name, container.Command = step, []string{step}
		expanded.ContainerSet.Containers = append(expanded.ContainerSet.Containers, container)
	}
	for _, container := range single.ContainerSet.Containers[1:] {
		if slices.Contains(container.Command, spool.Command) { // the helper that prints the steps' logs takes their names as arguments
			container.Args = operation.Get(workflowTemplate.Name).StepNames()
		}
		expanded.ContainerSet.Containers = append(expanded.ContainerSet.Containers, container)
	}
	if !equality.Semantic.DeepEqual(expanded, perStep) {
		return ""
	}
	return OneContainerTemplate
}
