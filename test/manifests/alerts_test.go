package manifests

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"
)

type prometheusRule struct {
	Alert, Record, Expr string
	Annotations         map[string]string
}

type dashboardPanel struct {
	Type, Title string
	FieldConfig struct {
		Defaults struct {
			Thresholds struct{ Steps []struct{ Color string } }
		}
	}
	Targets []struct {
		Expr    string
		Instant bool
	}
}

func repositoryFile(t *testing.T, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(root, path))
	require.NoError(t, err)
	return content
}

func shippedRules(t *testing.T) []prometheusRule {
	t.Helper()
	var file struct {
		Groups []struct{ Rules []prometheusRule }
	}
	require.NoError(t, yaml.Unmarshal(repositoryFile(t, "manifests/components/monitoring/alerts.yaml"), &file))
	require.Len(t, file.Groups, 1, "the alerts read recording rules of the same evaluation")
	return file.Groups[0].Rules
}

func dashboardPanels(t *testing.T) []dashboardPanel {
	t.Helper()
	var dashboard struct{ Panels []dashboardPanel }
	require.NoError(t, json.Unmarshal(repositoryFile(t, "manifests/components/monitoring/dashboard.json"), &dashboard))
	return dashboard.Panels
}

func TestEveryAlertIsTestedAndLeadsToItsRunbook(t *testing.T) {
	t.Parallel()
	tests := string(repositoryFile(t, "test/e2e/testdata/alerts_test.yaml"))
	reference := string(repositoryFile(t, "docs/reference/metrics.md"))
	continued := regexp.MustCompile(`rollcall:active\{alert="(\w+)"\}`)
	alerts := 0
	for _, r := range shippedRules(t) {
		if r.Alert == "" {
			continue
		}
		alerts++
		require.Contains(t, tests, `alertname="`+r.Alert+`"`, "no test makes the alert fire")
		require.Contains(t, reference, "`"+r.Alert+"`")
		for _, match := range continued.FindAllStringSubmatch(r.Expr, -1) {
			require.Equal(t, r.Alert, match[1], "an alert continues only itself")
		}
		require.Contains(t, r.Annotations["summary"], "$labels.namespace", r.Alert)
		require.Regexp(t, `^kubectl [^;]*-n \{\{[^;]*$`, r.Annotations["runbook"], "%s needs one command, with the namespace", r.Alert)

		link, found := strings.CutPrefix(r.Annotations["runbook_url"], "https://github.com/rollcall-dev/rollcall/blob/main/")
		require.True(t, found, r.Alert)
		path, anchor, hasAnchor := strings.Cut(link, "#")
		page := string(repositoryFile(t, path))
		require.Contains(t, page, "`"+r.Alert+"`", "%s must name its alert", path)
		if hasAnchor {
			require.Contains(t, strings.ToLower(page), "# "+strings.ReplaceAll(anchor, "-", " ")+"\n", link)
		}
	}
	require.Equal(t, 22, alerts)
}

func TestTheDashboardShowsThePresentStateOfOneNamespace(t *testing.T) {
	t.Parallel()
	unselected := regexp.MustCompile(`rollcall_\w+\b($|[^{\w])`)
	for _, p := range dashboardPanels(t) {
		for _, target := range p.Targets {
			require.NotRegexp(t, unselected, target.Expr, "%s mixes the namespaces", p.Title)
			if p.Type == "stat" {
				require.True(t, target.Instant, "%s would show the last value of a dead watcher", p.Title)
				require.NotEmpty(t, p.FieldConfig.Defaults.Thresholds.Steps, p.Title)
			}
		}
	}
}
