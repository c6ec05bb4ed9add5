package runs

import (
	"os"
	"slices"
	"testing"

	wfv1 "github.com/argoproj/argo-workflows/v3/pkg/apis/workflow/v1alpha1"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/internal/operation"
)

func shippedTemplate(t *testing.T, name operation.Name) *wfv1.WorkflowTemplate {
	t.Helper()
	text, err := os.ReadFile("../../workflows/templates/" + string(name) + ".yaml")
	require.NoError(t, err)
	var template wfv1.WorkflowTemplate
	require.NoError(t, yaml.UnmarshalStrict(text, &template))
	return &template
}

func TestOnlyTemplatesWithAContainerForEachStepGetAnotherEntrypoint(t *testing.T) {
	t.Parallel()
	for _, o := range operation.AllWithTemplates() {
		template := shippedTemplate(t, o.Name)
		require.EqualValues(t, o.Name, template.Spec.Entrypoint, "the entrypoint of argo submit")
		require.Equal(t, o.ContainerPerStep, fasterEntrypoint(template) == OneContainerTemplate, o.Name)
	}
}

func TestAnOlderOrPatchedTemplateKeepsItsEntrypoint(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*wfv1.WorkflowSpec){
		"an earlier release has no single container": func(s *wfv1.WorkflowSpec) {
			s.Templates = slices.DeleteFunc(s.Templates, func(t wfv1.Template) bool { return t.Name == OneContainerTemplate })
		},
		"one step has more memory": func(s *wfv1.WorkflowSpec) {
			s.Templates[0].ContainerSet.Containers[5].Resources.Limits[corev1.ResourceMemory] = resource.MustParse("1Gi")
		},
		"the pod has a node selector": func(s *wfv1.WorkflowSpec) { s.Templates[0].NodeSelector = map[string]string{"pool": "ops"} },
		"a step was added": func(s *wfv1.WorkflowSpec) {
			set := s.Templates[0].ContainerSet
			notify := set.Containers[0]
			notify.Name, notify.Command = "notify", []string{"notify"}
			set.Containers = append(set.Containers, notify)
		},
		"the entrypoint is an approval": func(s *wfv1.WorkflowSpec) {
			s.Entrypoint, s.Templates = "approve", append(s.Templates, wfv1.Template{Name: "approve", Suspend: &wfv1.SuspendTemplate{}})
		},
	} {
		template := shippedTemplate(t, operation.ScaleUp)
		change(&template.Spec)
		require.Empty(t, fasterEntrypoint(template), name)
	}
}
