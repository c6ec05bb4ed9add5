package manifests

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/steps/watch"
)

// Alerts, dashboard and documentation speak of metrics that there are, and of
// every one that somebody may look for.
func TestMetricsAreTheOnesThatThereAre(t *testing.T) {
	t.Parallel()
	top := filepath.Join("..", "..")
	read := func(path ...string) []byte {
		b, err := os.ReadFile(filepath.Join(append([]string{top}, path...)...))
		require.NoError(t, err)
		return b
	}
	var state struct {
		Spec struct {
			Resources []struct {
				MetricNamePrefix string
				Metrics          []struct{ Name, Help string }
			}
		}
	}
	require.NoError(t, yaml.UnmarshalStrict(withoutEach(t, read("manifests", "components", "monitoring", "kube-state-metrics.yaml")), &state))
	known := map[string]bool{}
	for _, name := range watch.MetricNames() {
		known[name] = true
	}
	for _, r := range state.Spec.Resources {
		for _, m := range r.Metrics {
			require.NotEmpty(t, m.Help, m.Name)
			known[r.MetricNamePrefix+"_"+m.Name] = true
		}
	}
	for _, template := range []string{"scale-up", "scale-down", "repair"} {
		for _, name := range regexp.MustCompile(`- name: (rollcall_\w+)`).FindAllSubmatch(read("workflows", "templates", template+".yaml"), -1) {
			known["argo_workflows_"+string(name[1])] = true
		}
	}
	require.Greater(t, len(known), 15)

	var used []string
	for _, r := range shippedRules(t) {
		used = append(used, r.Expr)
	}
	for _, p := range dashboardPanels(t) {
		require.NotEmpty(t, p.Targets, p.Title)
		for _, target := range p.Targets {
			used = append(used, target.Expr)
		}
	}
	name := regexp.MustCompile(`(?:argo_workflows_)?rollcall[_:]\w+`)
	recorded := map[string]bool{"rollcall:installed": true} // by the user
	for _, r := range shippedRules(t) {
		recorded[r.Record] = true
	}
	for _, expr := range used {
		found := name.FindAllString(expr, -1)
		require.NotEmpty(t, found, expr)
		for _, n := range found {
			n = regexp.MustCompile(`_(bucket|sum|count)$`).ReplaceAllString(n, "")
			require.True(t, known[n] || recorded[n], "no metric %s for %s", n, expr)
		}
	}
	docs := string(read("docs", "reference", "metrics.md"))
	for n := range known {
		short := regexp.MustCompile(`^rollcall_network_validators`).ReplaceAllString(n, "")
		require.Contains(t, docs, short, "docs/reference/metrics.md")
	}
}

// withoutEach keeps the names and helps of kube-state-metrics' configuration.
func withoutEach(t *testing.T, raw []byte) []byte {
	t.Helper()
	var o map[string]any
	require.NoError(t, yaml.Unmarshal(raw, &o))
	spec, ok := o["spec"].(map[string]any)
	require.True(t, ok)
	resources, ok := spec["resources"].([]any)
	require.True(t, ok)
	for _, r := range resources {
		r, ok := r.(map[string]any)
		require.True(t, ok)
		delete(r, "groupVersionKind")
		delete(r, "labelsFromPath")
		metrics, ok := r["metrics"].([]any)
		require.True(t, ok)
		for _, m := range metrics {
			m, ok := m.(map[string]any)
			require.True(t, ok)
			require.Contains(t, m, "each")
			delete(m, "each")
		}
	}
	delete(o, "kind")
	b, err := yaml.Marshal(o)
	require.NoError(t, err)
	return b
}
