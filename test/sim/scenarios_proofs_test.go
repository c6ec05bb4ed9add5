//go:build sim

package sim

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/history"
)

var _ = addScenarios(map[string]history.History{
	"standby-in-a-handover":       scenario(history.Setup{}, action{Kind: history.StraySigner, Validator: 2, N: 14}, on(history.Handover, 2)),
	"unlock-before-a-resend":      scenario(history.Setup{LateTx: true}, scaleTo(4), on(history.ForceUnlock, 0).at("take the lock", 3*time.Second)),
	"three-of-seven-leave":        scenario(history.Setup{}, scaleTo(7), scaleTo(4)),
	"fault-between-unstakes":      scenario(history.Setup{}, scaleTo(7), scaleTo(4), isolated(0, 25).at("write status.wanted in the step plan", 0)),
	"damaged-archive-of-a-signer": scenario(resyncing, on(history.ResyncDamaged, 2)),
	"recover-frozen-nodes":        scenario(resyncing, on(history.FreezeNode, 1), on(history.FreezeNode, 2), on(history.Recover, 0).after(time.Minute)),
	"four-join-five":              scenario(history.Setup{}, scaleTo(9)),
	"migrating-binary":            scenario(history.Setup{}, on(history.RollMigrating, 0)),
	"exactly-a-third-stops":       scenario(in(history.World{Stakes: history.Stakes{100, 50, 50, 50, 50}}), on(history.RollOne, 0)),
	"less-than-a-third-stops":     scenario(in(history.World{Stakes: history.Stakes{99, 50, 50, 50, 50}}), on(history.RollOne, 0)),
})

// A refusal violates no invariant, so this test requires each outcome.
func TestProofOutcomes(t *testing.T) {
	for name, want := range map[string]fault.Code{
		"standby-in-a-handover": fault.Refused, "unlock-before-a-resend": fault.LockLost, "three-of-seven-leave": fault.OK, "four-join-five": fault.OK,
		"migrating-binary": fault.OK, "exactly-a-third-stops": fault.Refused, "less-than-a-third-stops": fault.OK,
	} {
		t.Run(name, func(t *testing.T) {
			r := play(t, scenarios[name], false)
			require.Equal(t, want, fault.CodeOf(r.Commands[len(r.Commands)-1].Err), strings.Join(r.Trace, "\n"))
		})
	}
}
