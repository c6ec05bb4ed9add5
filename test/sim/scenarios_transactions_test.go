//go:build sim

package sim

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

const forgetTx history.Kind = "annotate the network to forget the transaction in flight"

const (
	unstakeSent  history.Effect = "broadcast unstake validator-4"
	rotationSent history.Effect = "broadcast rotate validator-2"
)

func scaleTo(n int) action { return action{Kind: history.Scale, N: n} }

var _ = addScenarios(map[string]history.History{
	"record-transactions":   scenario(history.Setup{LateTx: true}, scaleTo(4).killedAt(unstakeSent), scaleTo(5).after(3*time.Second)),
	"late-offline-rotation": scenario(history.Setup{LateTx: true, Offline: true, Watcher: true}, on(history.Rotate, 2), on(history.SubmitSigned, 0).killedAt(rotationSent)),
	"unbonding-successor":   scenario(history.Setup{}, scaleTo(6), scaleTo(5), action{Kind: history.ScaleSet, N: 7}, on(history.Replace, 2).killedAt("record the plan")),
	"rotation-deadline":     scenario(history.Setup{}, on(history.Rotate, 2), action{Kind: history.LoseNode, Validator: 4, N: 50}.at("start the step rotate", 0)),
})

func TestTransactionsInFlight(t *testing.T) {
	topicActions[forgetTx] = func(w *world, _ history.Action, _ *validator) {
		n := w.network()
		for _, o := range network.ValidatorsWithTxInFlight(n) {
			w.patch(cluster.Networks, networkName, cluster.Options{Manager: "kubectl-annotate"}, `{"metadata":{"annotations":{%q:%q}}}`, network.ForgetTxAnnotation, network.InFlightTxOf(n, o).Hash)
		}
	}
	const ok, killed, sign, refused = fault.OK, fault.Unexpected, fault.SignatureRequired, fault.Refused
	late, lost, lostOffline := history.Setup{LateTx: true}, history.Setup{LostTx: true}, history.Setup{LostTx: true, Offline: true}
	unstake, again := scaleTo(4).killedAt(unstakeSent), on(history.SubmitAgain, 0)
	signedUnstake, signedRotation := on(history.SubmitSigned, 0).killedAt(unstakeSent), on(history.SubmitSigned, 0).killedAt(rotationSent)
	watched := lostOffline
	watched.Watcher = true
	for name, c := range map[string]struct {
		history history.History
		codes   []fault.Code
		shows   string // in the trace
		unready bool
	}{
		"a late unstake is awaited and reverted": {scenarios["record-transactions"], []fault.Code{killed, ok}, "earlier run: included", false},
		"a restart waits for a late unstake":     {scenario(late, unstake, on(history.RollOne, 1)), []fault.Code{killed, ok}, "earlier run: included", false},
		"a lost unstake expires":                 {scenario(lost, unstake, scaleTo(5)), []fault.Code{killed, ok}, "earlier run: expired", false},
		"reconcile repeats a lost unstake":       {scenario(lost, unstake), []fault.Code{killed}, "earlier run: expired", false},
		"a late rotation is finished":            {scenario(late, on(history.Rotate, 2).killedAt(rotationSent)), []fault.Code{killed}, "earlier run: included", false},
		"a late offline rotation is finished":    {scenarios["late-offline-rotation"], []fault.Code{sign, killed}, "earlier run: included", false},
		"a lost offline unstake stays pending":   {scenario(lostOffline, scaleTo(4), signedUnstake, scaleTo(5)), []fault.Code{sign, killed, refused}, "tx submit FILE, or invalidate it", true},
		"it is submitted again":                  {scenario(lostOffline, scaleTo(4), signedUnstake, scaleTo(5), again), []fault.Code{sign, killed, refused, ok}, "may still take effect", false},
		"it is forgotten":                        {scenario(lostOffline, scaleTo(4), signedUnstake, scaleTo(5), on(forgetTx, 0), scaleTo(5)), []fault.Code{sign, killed, refused, ok}, "forgotten", false},
		"a stalled rotation is submitted again":  {scenario(watched, on(history.Rotate, 2), signedRotation, again.during(0, 2*time.Minute)), []fault.Code{sign, killed, ok}, "may still take effect", false},
		"a stalled rotation is forgotten":        {scenario(watched, on(history.Rotate, 2), signedRotation, on(forgetTx, 0).during(0, 2*time.Minute)), []fault.Code{sign, killed}, "RotationAbandoned", false},
		"a halted chain gets its pods back": {
			scenario(late, unstake, action{Kind: history.ScaleSet, N: 3}, scaleTo(5).during(0, 5*time.Second)), []fault.Code{killed, ok}, "earlier run: included", false,
		},
		"a rotation that has waited for a quorum": {scenarios["rotation-deadline"], []fault.Code{ok}, "KeyRotated", false},
	} {
		t.Run(name, func(t *testing.T) {
			r := play(t, c.history, false)
			trace := strings.Join(r.Trace, "\n")
			require.Nil(t, r.Violation, trace)
			var codes []fault.Code
			for _, command := range r.Commands {
				codes = append(codes, fault.CodeOf(command.Err))
			}
			require.Equal(t, c.codes, codes, trace)
			require.Contains(t, trace, c.shows)
			require.Equal(t, !c.unready, r.Ready, trace)
		})
	}
}
