//go:build e2e

package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// fromTemplate submits a WorkflowTemplate with argo, and returns the workflow and its log.
func (d *demo) fromTemplate(t *testing.T, template string, parameters ...string) (workflow, string) {
	t.Helper()
	args := []string{"submit", "-n", namespace, "--log", "-o", "name", "--from", "workflowtemplate/" + template}
	for _, p := range parameters {
		args = append(args, "-p", p)
	}
	out := d.ok(t, "argo", args...)
	t.Log(out)
	return d.named(t, out), out
}

// misspelledDryRun asks for a preview of a scale-down with the spelling of the plugin's flag.
func (d *demo) misspelledDryRun(t *testing.T) string {
	t.Helper()
	d.at(t, base)
	before := d.facts(t)
	lockBefore, err := d.lock(request(t), networkName)
	require.NoError(t, err)

	w, log := d.fromTemplate(t, "scale-down", "validators=4", "dry-run=true")
	const cause = `unknown parameter "dry-run" \(the nearest known parameter is dryRun\)`
	seen := d.requireRefused(t, w.wait(t), asked{code: 2, says: []string{cause}})
	w.requireLog(t, log, "error: "+cause)

	require.Len(t, d.pods(t, "workflows.argoproj.io/workflow="+w.name), 1, "a refusal is not retried")
	lockAfter, err := d.lock(request(t), networkName)
	require.NoError(t, err)
	require.Equal(t, lockBefore.Spec, lockAfter.Spec, "the lock was not acquired")
	d.requireUnchanged(t, before)
	return seen
}
