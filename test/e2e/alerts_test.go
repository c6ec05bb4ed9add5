//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"
)

func livePromtool(t *testing.T, file string) {
	t.Helper()
	execute(t, "", strings.TrimSpace(execute(t, "", "../promtool.sh")), "test", "rules", file)
}

func alertRules(t *testing.T, _ struct{}) {
	livePromtool(t, "testdata/alerts_test.yaml")
	require.NotContains(t, readFile(t, "../../manifests/components/monitoring/alerts.yaml"), "__name__", "Google's managed Prometheus rejects a pattern on it")
}

// liveScrape is the value of each series of Rollcall on the watcher's /metrics.
type liveScrape map[string]string

// scrapeWatcher returns the watcher's metrics; none while it does not respond.
func (n *network) scrapeWatcher(t *testing.T) liveScrape {
	t.Helper()
	all := liveScrape{}
	for _, p := range n.listPods(t, "") {
		if !strings.HasPrefix(p.Name, "rollcall-watch-") {
			continue
		}
		text, _ := n.node(p.Name)(t.Context(), "8080", "metrics", nil)
		for line := range strings.Lines(string(text)) {
			if fields := strings.Fields(line); len(fields) == 2 && strings.HasPrefix(line, "rollcall_") {
				all[fields[0]] = fields[1]
			}
		}
	}
	return all
}

// requireAlerts has Prometheus' rule tester evaluate the shipped rules on a scrape that lasts for
// three minutes, and requires exactly these alerts to fire.
func (s liveScrape) requireAlerts(t *testing.T, alerts ...string) {
	t.Helper()
	rules, err := filepath.Abs("../../manifests/components/monitoring/alerts.yaml")
	require.NoError(t, err)
	var series, firing []map[string]any
	for name, value := range s {
		series = append(series, map[string]any{"series": name, "values": strings.Repeat(value+" ", 3) + value})
	}
	for _, name := range alerts {
		firing = append(firing, map[string]any{"labels": fmt.Sprintf("{alertname=%q}", name), "value": 1})
	}
	// Whether the external validators tolerate a failure is not the subject.
	const query = `count by (alertname) (ALERTS{alertstate="firing",alertname!="RollcallQuorumMarginLow"})`
	text, err := yaml.Marshal(map[string]any{"rule_files": []string{rules}, "tests": []map[string]any{{
		"interval": "1m", "input_series": series,
		"promql_expr_test": []map[string]any{{"eval_time": "3m", "expr": query, "exp_samples": firing}},
	}}})
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "scrape_test.yaml")
	require.NoError(t, os.WriteFile(file, text, 0o600))
	livePromtool(t, file)
}
