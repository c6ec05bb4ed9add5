package v1alpha1_test

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"
)

// Every field of the state is on the list, with a reason that the rule allows.
func TestNothingEntersTheStateWithoutAReason(t *testing.T) {
	t.Parallel()
	rule, err := os.ReadFile(filepath.Join("testdata", "state.txt"))
	require.NoError(t, err)
	reasons := map[string]string{}
	for line := range strings.Lines(string(rule)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		w := strings.Fields(line)
		require.Greater(t, len(w), 2, "a kind, a field and a reason: %s", line)
		require.Contains(t, []string{"decision", "fact", "api"}, w[0], line)
		reasons[w[1]] = w[0]
	}
	fields := map[string]bool{}
	for _, f := range leaves(crdSchema(t, "rollcall.dev_validatornetworks.yaml"), "", reasons) {
		fields[f] = true
		require.Contains(t, reasons, f, "add it to testdata/state.txt with its reason, or leave it out of the state")
		if reasons[f] == "decision" {
			require.True(t, strings.HasPrefix(f, "spec."), "decisions are in the spec: %s", f)
		}
	}
	for _, f := range slices.Sorted(maps.Keys(reasons)) {
		require.Contains(t, fields, f, "the list has a field that doesn't exist")
	}
}

// Secrets and preferences have no place, in the lock neither.
func TestNoFieldIsMadeForSecretsOrPreferences(t *testing.T) {
	t.Parallel()
	never := regexp.MustCompile(`(?i)mnemonic|private|password|passphrase|seed|secretkey|log|verbos|debug|colou?r|format|editor|image$|resources|replicas|volume`)
	for _, file := range []string{"rollcall.dev_validatornetworks.yaml", "rollcall.dev_deploymentlocks.yaml"} {
		for _, f := range leaves(crdSchema(t, file), "", nil) {
			if strings.HasSuffix(f, ".upgrades.image") || strings.HasSuffix(f, ".transition.image") || strings.HasSuffix(f, ".before.image") { // see testdata/state.txt
				continue
			}
			require.NotRegexp(t, never, f[strings.LastIndexByte(f, '.')+1:], f)
		}
	}
}

// node is the part of a schema that names fields.
type node struct {
	Properties map[string]node
	Items      *node
}

func crdSchema(t *testing.T, file string) node {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("..", "..", "manifests", "crds", file))
	require.NoError(t, err)
	var crd struct {
		Spec struct {
			Versions []struct {
				Schema struct{ OpenAPIV3Schema node }
			}
		}
	}
	require.NoError(t, yaml.Unmarshal(b, &crd))
	require.Len(t, crd.Spec.Versions, 1)
	return crd.Spec.Versions[0].Schema.OpenAPIV3Schema
}

// leaves are the fields without fields of their own below spec and status, and
// those that known has as a whole.
func leaves(s node, path string, known map[string]string) (out []string) {
	for name, p := range s.Properties {
		at := strings.TrimPrefix(path+"."+name, ".")
		if path == "" && name != "spec" && name != "status" {
			continue
		}
		if p.Items != nil {
			p = *p.Items
		}
		if _, whole := known[at]; whole || len(p.Properties) == 0 {
			out = append(out, at)
			continue
		}
		out = append(out, leaves(p, at, known)...)
	}
	return out
}
