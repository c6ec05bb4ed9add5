package workflows_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	wfv1 "github.com/argoproj/argo-workflows/v3/pkg/apis/workflow/v1alpha1"
	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"
)

// argo logs reads only the container main, and that container waits for the steps in its arguments.
func TestEveryPodHasAMainContainerThatPrintsAllItsSteps(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("*/*.yaml")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		var w wfv1.WorkflowTemplate
		require.NoError(t, yaml.Unmarshal(text, &w))
		for _, template := range w.Spec.Templates {
			if len(template.Sidecars) == 0 {
				continue
			}
			name, main := w.Name+"/"+template.Name, template.Container
			var steps []string
			for _, c := range template.Sidecars {
				steps = append(steps, c.Command[0])
				require.Subset(t, c.Env, main.Env, name)
			}
			require.Equal(t, steps, main.Args, name)
		}
	}
}

// The templates select an artifact repository without storage, and the controller's workflowDefaults may enable archiveLogs.
func TestEveryTemplateDisablesLogArchiving(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("*/*.yaml")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		var w wfv1.WorkflowTemplate
		require.NoError(t, yaml.Unmarshal(text, &w))
		if w.Kind == "WorkflowTemplate" {
			require.Equal(t, new(bool), w.Spec.ArchiveLogs, file)
		}
	}
}

// A templateRef takes only the template, and none of the WorkflowTemplate's other fields.
func TestEveryTemplateCanBeCalledFromAnotherWorkflow(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("*/*.yaml")
	require.NoError(t, err)
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		var w wfv1.WorkflowTemplate
		require.NoError(t, yaml.Unmarshal(text, &w))
		if w.Kind != "WorkflowTemplate" {
			continue
		}
		require.Empty(t, w.Spec.OnExit, "%s leaves the exit handler to the caller", file)
		inputs := w.GetTemplateByName(w.Name).Inputs
		require.Len(t, inputs.Parameters, len(w.Spec.Arguments.Parameters), file)
		for _, p := range w.Spec.Arguments.Parameters {
			require.Equal(t, p.Value, inputs.GetParameterByName(p.Name).Default, "%s: %s", file, p.Name)
		}
		for _, template := range w.Spec.Templates {
			encoded, err := yaml.Marshal(template)
			require.NoError(t, err)
			require.Equal(t, template.Name == "submit", strings.Contains(string(encoded), "workflow.parameters"), "%s: %s", file, template.Name)
			if template.IsPodType() {
				require.NotEmpty(t, template.ServiceAccountName, file)
				require.NotNil(t, template.SecurityContext, file)
			}
		}
	}
}
