package runs

import (
	"slices"

	wfv1 "github.com/argoproj/argo-workflows/v3/pkg/apis/workflow/v1alpha1"
	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/step/spool"
)

// OneContainer is the template that runs all steps in one container, in a WorkflowTemplate whose
// entrypoint has a container for each step. Its pod starts several seconds sooner.
const OneContainer = "one-container"

// entrypoint returns OneContainer if that template is equivalent to the WorkflowTemplate's own
// entrypoint, and "" otherwise. An owner may have patched only the entrypoint, for example with a
// memory limit, a node selector or an additional step, and a run must not bypass such a patch.
func entrypoint(t *wfv1.WorkflowTemplate) string {
	perStep, single := t.GetTemplateByName(t.Spec.Entrypoint), t.GetTemplateByName(OneContainer)
	if perStep == nil || single == nil {
		return ""
	}
	if perStep.ContainerSet == nil || single.ContainerSet == nil || len(single.ContainerSet.Containers) == 0 {
		return ""
	}
	// Expand the single container into one container for each step of the operation, and compare the
	// templates.
	expanded := single.DeepCopy()
	expanded.Name, expanded.Annotations, expanded.ContainerSet.Containers = perStep.Name, perStep.Annotations, nil
	for _, step := range operation.Of(t.Name).StepNames() {
		c := single.ContainerSet.Containers[0]
		c.Name, c.Command = step, []string{step}
		expanded.ContainerSet.Containers = append(expanded.ContainerSet.Containers, c)
	}
	for _, c := range single.ContainerSet.Containers[1:] {
		if slices.Contains(c.Command, spool.Command) {
			c.Args = operation.Of(t.Name).StepNames()
		}
		expanded.ContainerSet.Containers = append(expanded.ContainerSet.Containers, c)
	}
	if !equality.Semantic.DeepEqual(expanded, perStep) {
		return ""
	}
	return OneContainer
}
