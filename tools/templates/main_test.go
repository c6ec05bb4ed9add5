package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"

	wfv1 "github.com/argoproj/argo-workflows/v3/pkg/apis/workflow/v1alpha1"
	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
)

func TestWhatIsGeneratedIsCurrent(t *testing.T) {
	t.Parallel()
	files, err := render()
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for path, want := range files {
		is, err := os.ReadFile(filepath.Join("..", "..", path))
		require.NoError(t, err)
		require.Equal(t, want, string(is), "%s is outdated: run make generate", path)
	}
}

// Without the volumes and the cluster's name, the hook fails with a private CA or spec.clusters.
func TestTheHelmHookHasEverythingThatTheRemoveJobHas(t *testing.T) {
	t.Parallel()
	files, err := render()
	require.NoError(t, err)
	var hook batchv1.Job
	require.NoError(t, yaml.UnmarshalStrict([]byte(files["manifests/helm/remove-first.yaml"]), &hook))
	var remove batchv1.CronJob
	for document := range strings.SplitSeq(files["manifests/base/jobs.yaml"], "\n---\n") {
		if strings.Contains(document, "\n  name: remove\n") {
			require.NoError(t, yaml.UnmarshalStrict([]byte(document), &remove))
		}
	}
	want := remove.Spec.JobTemplate.Spec
	require.Len(t, want.Template.Spec.Containers, 1)
	container, hooked := &want.Template.Spec.Containers[0], hook.Spec.Template.Spec.Containers[0]
	require.Subset(t, hooked.Env, container.Env)
	container.Image, container.Env = "{{ .Values.rollcallImage }}", hooked.Env
	require.Equal(t, want, hook.Spec)
}

func committed(t *testing.T, path string) []byte {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", path))
	require.NoError(t, err, "run make generate")
	return text
}

func TestEveryOperationHasAnInstalledWorkflowTemplateWithItsParameters(t *testing.T) {
	t.Parallel()
	var kustomization struct{ Resources []string }
	require.NoError(t, yaml.Unmarshal(committed(t, "workflows/templates/kustomization.yaml"), &kustomization))
	for _, o := range operation.AllWithTemplates() {
		file := string(o.Name) + ".yaml"
		require.Contains(t, kustomization.Resources, file)
		var template wfv1.WorkflowTemplate
		require.NoError(t, yaml.UnmarshalStrict(committed(t, "workflows/templates/"+file), &template))
		require.EqualValues(t, o.Name, template.Name)
		for _, p := range o.Parameters() {
			declared := template.Spec.Arguments.GetParameterByName(p.Name)
			require.NotNil(t, declared, "%s: %s", o.Name, p.Name)
			require.Equal(t, p.Required, declared.Value == nil, "%s: %s", o.Name, p.Name)
			require.Equal(t, p.Default, declared.GetValue(), "%s: %s", o.Name, p.Name)
			require.NotEmpty(t, template.Spec.Templates[0].Sidecars)
			for _, c := range template.Spec.Templates[0].Sidecars {
				require.Contains(t, c.Env, corev1.EnvVar{Name: p.EnvVar(), Value: "{{inputs.parameters." + p.Name + "}}"}, o.Name)
			}
		}
	}
}

func TestEveryOperationHasAWorkflowAndASuspendedCronJob(t *testing.T) {
	t.Parallel()
	cronJobs := map[string]batchv1.CronJob{}
	for document := range strings.SplitSeq(string(committed(t, "manifests/base/jobs.yaml")), "\n---\n") {
		var c batchv1.CronJob
		require.NoError(t, yaml.UnmarshalStrict([]byte(document), &c))
		cronJobs[c.Name] = c
	}
	for _, o := range operation.Submittable() {
		name := string(o.Name)
		var w wfv1.Workflow
		require.NoError(t, yaml.UnmarshalStrict(committed(t, "workflows/"+name+".yaml"), &w))
		require.Equal(t, name, w.Spec.WorkflowTemplateRef.Name)

		require.Contains(t, cronJobs, name)
		require.True(t, *cronJobs[name].Spec.Suspend, name)
		require.Contains(t, cronJobs[name].Spec.JobTemplate.Spec.Template.Spec.Containers[0].Env, corev1.EnvVar{Name: "ROLLCALL_OPERATION", Value: name})
	}
}

// A retry would stop the validator again for the same pod template or archive, and replace the first error.
func TestAJobIsNotRetriedAfterARollback(t *testing.T) {
	t.Parallel()
	var final []string
	for document := range strings.SplitSeq(string(committed(t, "manifests/base/jobs.yaml")), "\n---\n") {
		var c batchv1.CronJob
		require.NoError(t, yaml.Unmarshal([]byte(document), &c))
		for _, rule := range cmp.Or(c.Spec.JobTemplate.Spec.PodFailurePolicy, &batchv1.PodFailurePolicy{}).Rules {
			if rule.Action == batchv1.PodFailurePolicyActionFailJob && slices.Contains(rule.OnExitCodes.Values, int32(fault.TimedOut)) {
				final = append(final, c.Name)
			}
		}
	}
	require.ElementsMatch(t, []string{operation.Roll, operation.Resync}, final)
}

func TestTheTemplatesHaveTheRevisionOfTheAPI(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"manifests/base/jobs.yaml", "workflows/templates/scale.yaml"} {
		require.Contains(t, string(committed(t, name)), fmt.Sprintf("%s: \"%d\"", v1alpha1.CRDRevisionAnnotation, v1alpha1.CRDRevision), name)
	}
}
