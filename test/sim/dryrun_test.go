//go:build sim

package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/test/history"
)

// Each command of each operation runs in each situation, once as a dry run and once for real.
func TestADryRunRefusesWhatItsRunRefuses(t *testing.T) {
	commands := map[operation.Name][]action{
		operation.ScaleUp: {scaleTo(6)}, operation.ScaleDown: {scaleTo(4)},
		operation.Remove: {on(history.Remove, 2)}, operation.Replace: {on(history.Replace, 2)}, operation.Unjail: {on(history.Unjail, 0)},
		operation.Roll:    {on(history.RollOne, 2)},
		operation.Upgrade: {on(history.Upgrade, 0), {Kind: history.UpgradeAtHeight, N: 200}},
		operation.Rotate:  {on(history.Rotate, 2)}, operation.Handover: {on(history.Handover, 2)},
		operation.Resync: {on(history.Resync, 2)}, operation.Recover: {on(history.Recover, 0)},
	}
	situations := map[string]history.History{
		"a wrong mount":                   scenario(storedIn(history.WrongMount)),
		"a wrong mount on a halted chain": scenario(storedIn(history.WrongMount), panics, on(history.Reapply, 0).after(time.Minute)),
		"no rollcall-node":                scenario(history.Setup{Unguarded: true}),
		"a pruned ConfigMap":              scenario(history.Setup{PrunedEnv: true, Resyncs: true}, on(history.EditTemplate, 0)),
		"a stalled restart":               scenario(resyncing, on(history.RollNoRollback, 0)),
		"a short jail window":             scenario(history.Setup{Resyncs: true, World: history.World{Window: 20}}),
		"a validator with a third":        scenario(history.Setup{Resyncs: true, World: history.World{Stakes: history.Stakes{50, 50, 100, 50, 50}}}),
	}
	refusal := func(err error) fault.Code {
		if code := fault.CodeOf(err); code == fault.Refused || code == fault.Config {
			return code
		}
		return fault.OK
	}
	for _, op := range operation.All {
		refused := false
		for _, command := range commands[op.Name] {
			for name, h := range situations {
				results := map[bool]error{}
				for _, command.DryRun = range []bool{true, false} {
					r := playWith(t, history.History{Setup: h.Setup, Actions: append(slices.Clone(h.Actions), history.Action(command))}, Options{Unsettled: true})
					require.Nil(t, r.Violation, "%s with %s", command.Kind, name)
					results[command.DryRun] = r.LastErr
				}
				assert.Equal(t, refusal(results[false]), refusal(results[true]), "%s with %s\nrun: %v\ndry run: %v", command.Kind, name, results[false], results[true])
				refused = refused || refusal(results[false]) != fault.OK
			}
		}
		assert.True(t, refused, "no situation refuses a command of %s", op.Name)
	}
}
