//go:build e2e

package e2e

import (
	"context"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/operation"
)

// argoLogs reads the runs of every template with Argo's own commands.
func argoLogs(t *testing.T, d *demo) {
	d.at(t, 5)

	for _, c := range []struct{ template, parameters, log, proof string }{
		{"scale-up", "validators=5", "Plan: ", `verified at height \d+: 5 validators`},
		{"scale-down", "validators=4 dryRun=true", "Plan: scale-down from 5 to 4", "dry run"},
		{"repair", "operation=scale-up validators=5", "Plan: ", `verified at height \d+: 5 validators`},
		{"roll", "names=validator-4", "Plan: .*validator-4", `roll.* done at height \d+: 5 bonded, 5 signing`},
		{"backup-state", "withoutKeys=true", "", "backup of network demo"},
		{"restore-state", "dryRun=true", "", "(nothing to restore|dry run)"},
	} {
		d.scene(t, "the proof of "+c.template, func(t *testing.T) string {
			w, out := d.fromTemplate(t, c.template, strings.Fields(c.parameters)...)
			w.requireLog(t, out, c.log+".*"+c.proof)
			w.requireOutputs(t, "succeeded", c.proof)
			return w.name
		})
	}

	values := map[string]string{"validators": "5", "names": "validator-4", "operation": "scale-up"}
	refused := map[string][]string{"backup-state": {"network=absent"}, "restore-state": {"from=configmap/absent"}}
	for _, o := range operation.AllWithTemplates() {
		parameters := []string{"network=absent"}
		for _, p := range o.Parameters() {
			if p.Required {
				parameters = append(parameters, p.Name+"="+values[p.Name])
			}
		}
		refused[string(o.Name)] = parameters
	}
	for template, parameters := range refused {
		d.scene(t, "the refusal of "+template, func(t *testing.T) string {
			w, out := d.fromTemplate(t, template, parameters...)
			w.requireLog(t, out, `error: .*absent`)
			require.Len(t, d.pods(t, "workflows.argoproj.io/workflow="+w.name), 1, "a refusal is not retried")
			return w.name
		})
	}

	d.scene(t, "a killed step, and the retry", func(t *testing.T) string {
		w := d.submit(t, "scale-up", 5)
		eventuallyEvery(t, seekEvery, runLimit, "the step's process", func(context.Context) (bool, string) {
			pid, _ := process(w, "save-state")
			return pid != 0 && syscall.Kill(pid, syscall.SIGKILL) == nil, "not started"
		})
		out := d.ok(t, "argo", "logs", "-n", namespace, "--follow", w.name)
		t.Log(out)
		w.requireLog(t, out, `error: .*lock released`)
		w.requireOutputs(t, "succeeded", "verified at height")
		return w.name
	})
}
