//go:build e2e

package e2e

import "testing"

// refusedWorkflow is the shortest proof that Argo Workflows reports a failed step as a failed run.
// make test-versions runs it on every release.
func refusedWorkflow(t *testing.T, d *demo) {
	d.refused(t, "a scale-down to 3", []asked{{
		name: "the run fails", operation: "scale-down", validators: "3", parameters: []string{"network=" + networkName},
		code: 2, says: []string{`below the safety minimum`},
	}})
}
