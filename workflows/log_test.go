package workflows_test

import (
	"os"
	"path/filepath"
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
			if template.ContainerSet == nil {
				continue
			}
			name, containers := w.Name+"/"+template.Name, template.ContainerSet.Containers
			main := containers[len(containers)-1]
			require.Equal(t, "main", main.Name, name)
			if template.Name == "try-image" { // it runs no step
				require.Equal(t, template.Name, containers[0].Name, "the released name of the container")
				continue
			}
			var steps []string
			for _, c := range containers[:len(containers)-1] {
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
