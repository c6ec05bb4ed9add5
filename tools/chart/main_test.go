package main

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"
)

var manifests = filepath.Join("..", "..", "manifests")

func read(t *testing.T, path string) []byte {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(manifests, path))
	require.NoError(t, err)
	return text
}

func TestTheChartIsCurrent(t *testing.T) {
	t.Parallel()
	files, err := render(manifests)
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for path, want := range files {
		require.Equal(t, want, string(read(t, path)), "manifests/%s is outdated: run make generate", path)
	}
}

func TestEveryComponentHasASwitchWithADefaultAndASchema(t *testing.T) {
	t.Parallel()
	var values map[string]json.RawMessage
	require.NoError(t, yaml.Unmarshal(read(t, "chart/values.yaml"), &values))
	var schema struct{ Properties map[string]json.RawMessage }
	require.NoError(t, json.Unmarshal(read(t, "chart/values.schema.json"), &schema))
	require.Subset(t, slices.Collect(maps.Keys(schema.Properties)), slices.Collect(maps.Keys(values)))

	switches := map[string]string{"components/openshift": "openshift"}
	for _, c := range components {
		switches[c.dir] = strings.TrimSuffix(c.value, ".enabled")
	}
	dirs, err := os.ReadDir(filepath.Join(manifests, "components"))
	require.NoError(t, err)
	for _, dir := range dirs {
		if name := dir.Name(); !strings.HasPrefix(name, "demo") && name != "network-roles" {
			require.Contains(t, string(values[switches["components/"+name]]), `"enabled":`, "component %s", name)
		}
	}
}
