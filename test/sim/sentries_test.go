//go:build sim

package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/history"
)

const restorePrivateKey history.Kind = "put the private key into the Secret of the shared signer"

func init() {
	topicActions[restorePrivateKey] = func(w *world, _ history.Action, v *validator) {
		w.edited()
		w.replaceSecret(v, privateEntry, consensusKeys()[0].private)
	}
}

var (
	together   = history.Setup{Resyncs: true, World: history.World{Sentries: history.SentriesTogether}}
	apart      = history.Setup{Resyncs: true, Each: true, World: history.World{Sentries: history.SentriesApart}}
	asReplicas = history.Setup{Resyncs: true, Each: true, Ordered: true, World: history.World{Sentries: history.SentriesAsReplicas}}
)

var _ = addScenarios(map[string]history.History{
	"failing-node-first": scenario(together,
		on(history.CorruptData, history.FirstSentry), on(history.CorruptData, history.FirstSentry+1), on(history.Roll, 0).after(20*time.Second)),
})

func TestThreeNodesOfOneSigner(t *testing.T) {
	const sentry = history.FirstSentry
	for _, c := range []struct {
		actions []action
		code    fault.Code
		// created counts the new pods of all seven nodes, and is not checked if negative.
		created int
		// mayMiss is true if the first validator may miss blocks.
		mayMiss bool
	}{
		{[]action{on(history.Roll, 0)}, fault.OK, 7, false},
		{[]action{on(history.RollTemplate, 0)}, fault.OK, 7, false},
		{[]action{on(history.RollOne, sentry)}, fault.OK, 1, false},
		{[]action{on(history.RollCrashing, 0)}, fault.TimedOut, 2, false},
		{[]action{on(history.RollSilent, 0)}, fault.TimedOut, -1, true},
		{[]action{on(history.Upgrade, 0)}, fault.OK, 7, true},
		{[]action{{Kind: history.UpgradeAtHeight, N: 300}}, fault.OK, 14, true},
		{[]action{on(history.PanicSoon, 0), on(history.RecoverImage, 0).after(10 * time.Second)}, fault.OK, 7, true},
		{[]action{on(history.CorruptData, sentry), on(history.Resync, sentry)}, fault.OK, 1, false},
		{[]action{on(history.Remove, sentry)}, fault.Config, 0, false},
		{[]action{on(history.Handover, 0)}, fault.Refused, 0, false},
		{[]action{on(restorePrivateKey, 0), on(history.RollOne, sentry)}, fault.Refused, 0, false},
	} {
		for _, setup := range []history.Setup{together, apart, asReplicas} {
			h := scenario(setup, c.actions...)
			t.Run(fmt.Sprint(setup.Sentries, h.Actions), func(t *testing.T) {
				r := play(t, h, false)
				trace := strings.Join(r.Trace, "\n")
				require.Nil(t, r.Violation, trace)
				require.Equal(t, c.code, fault.CodeOf(r.Commands[0].Err), trace)
				require.Equal(t, c.actions[0].Kind != restorePrivateKey, r.Ready, "only a returned key keeps Ready false\n%s", trace)
				require.True(t, c.created < 0 || c.created == strings.Count(trace, "is created"), trace)
				require.True(t, c.mayMiss || r.Missed[validatorName(0)] == 0, trace)
			})
		}
	}
}

// A node that never votes looks like any other, so the chain must be able to spare the whole validator.
func TestFurtherNodesDoNotReplaceTheConsentToAPause(t *testing.T) {
	setup := asReplicas
	setup.Stakes = history.Stakes{100}
	for a, code := range map[action]fault.Code{
		{Kind: history.RollTemplate}:                   fault.Refused,
		{Kind: history.RollTemplate, AllowPause: true}: fault.OK,
		{Kind: history.RollSilent, AllowPause: true}:   fault.TimedOut,
	} {
		r := play(t, scenario(setup, a), false)
		trace := strings.Join(r.Trace, "\n")
		require.Nil(t, r.Violation, trace)
		require.Equal(t, code, fault.CodeOf(r.Commands[0].Err), trace)
		require.True(t, r.Ready, trace)
	}
}
