//go:build e2e

package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// argoParameters runs the templates with parameters and settings that are not Rollcall's.
func argoParameters(t *testing.T, d *demo) {
	d.at(t, base)

	for template, c := range map[string]struct{ parameter, nearest string }{
		"upgrade":       {"halt-height=100", "haltHeight"},
		"backup-state":  {"recipient=age1", "recipients"},
		"restore-state": {"dryrun=true", "dryRun"},
	} {
		d.scene(t, "an unknown parameter of "+template, func(t *testing.T) string {
			w, _ := d.fromTemplate(t, template, c.parameter)
			require.Len(t, d.pods(t, "workflows.argoproj.io/workflow="+w.name), 1)
			return d.requireRefused(t, w.wait(t), asked{code: 2, says: []string{"nearest known parameter is " + c.nearest}})
		})
	}

	d.scene(t, "a user's workflow with its own parameters", func(t *testing.T) string {
		w := d.named(t, d.ok(t, "argo", "submit", "-n", namespace, "-o", "name", "test/e2e/testdata/own-workflow.yaml", "-p", "ticket=OPS-7"))
		o := w.wait(t).succeeded(t)
		require.Len(t, d.pods(t, "workflows.argoproj.io/workflow="+w.name), 2, "the step and its hook")
		require.Equal(t, "OPS-7", d.resource(t).Status.LastOperation.Reason)
		return o.name
	})

	d.scene(t, "archiveLogs and a parameter in workflowDefaults", func(t *testing.T) string {
		d.configureArgo(t, "workflowDefaults", `"{spec: {archiveLogs: true, arguments: {parameters: [{name: team, value: a}]}}}"`)
		defer d.configureArgo(t, "workflowDefaults", "null")
		w := d.submit(t, "scale-up", base)
		o := w.wait(t).succeeded(t)
		stored := d.kubectl(t, "get", "workflow", w.name, "-o", "jsonpath={.status.storedWorkflowTemplateSpec.arguments.parameters[*].name}")
		require.Contains(t, stored, "team", "the controller has applied its defaults")
		require.Len(t, d.pods(t, "workflows.argoproj.io/workflow="+w.name), 1)
		return o.step(t, "verify-consensus").Message
	})
}
