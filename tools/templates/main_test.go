package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	"sigs.k8s.io/yaml"
)

func TestWhatIsGeneratedIsCurrent(t *testing.T) {
	t.Parallel()
	files, err := render()
	require.NoError(t, err)
	require.Len(t, files, len(operations)+2+4)
	for path, want := range files {
		is, err := os.ReadFile(filepath.Join("..", "..", path))
		require.NoError(t, err)
		require.Equal(t, want, string(is), "%s isn't current: make generate", path)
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
