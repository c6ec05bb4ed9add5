//go:build sim

package sim

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/history"
)

var onNodes = history.Setup{NodeStatus: true, Watcher: true, Unjail: true}

func nodeFault(kind history.Kind, validator, seconds int) action {
	return action{Kind: kind, Validator: validator, N: seconds}
}

func init() {
	maps.Copy(scenarios, map[string]history.History{
		"expire-silent-run":   scenario(onNodes, on(history.RollTemplate, 0), nodeFault(history.LoseRun, 0, 420).at("write the managedFields of statefulsets/validator", 0)),
		"lost-upgrade":        scenario(onNodes, on(history.Upgrade, 0), nodeFault(history.LoseRun, 0, 420).at("record the plan", time.Second)),
		"restart-schedulable": scenario(history.Setup{NodeReader: true}, nodeFault(history.Cordon, 2, 150), on(history.RollOne, 2).after(time.Second)),
		"restart-grace":       scenario(history.Setup{SlowStop: true}, on(history.RollOne, 2)),
		"unscheduled-trial":   scenario(onNodes, nodeFault(history.Cordon, 0, 45), on(history.RollTemplate, 0)),
		"lost-validator":      scenario(onNodes, nodeFault(history.LoseNode, 2, 55), on(history.RollOne, 2).after(42*time.Second)),
	})
}

// A refusal or a stall violates no invariant, so this test requires each outcome.
func TestNodeOutcomes(t *testing.T) {
	for name, want := range map[string]struct {
		code fault.Code
		text string
	}{
		"expire-silent-run":   {fault.LockLost, "event LockExpired"},
		"lost-upgrade":        {fault.LockLost, "event Upgraded"},
		"restart-schedulable": {fault.Refused, "node-2 is cordoned"},
		"restart-grace":       {fault.OK, "event Restarted"},
		"unscheduled-trial":   {fault.TimedOut, "before the pod template was tried"},
		"lost-validator":      {fault.Refused, "kubectl taint node node-2"},
	} {
		t.Run(name, func(t *testing.T) {
			r := play(t, scenarios[name], false)
			trace := strings.Join(r.Trace, "\n")
			require.Nil(t, r.Violation, trace)
			require.Equal(t, want.code, fault.CodeOf(r.Commands[0].Err), trace)
			require.True(t, strings.Contains(trace, want.text) && r.Ready, trace)
		})
	}
}
