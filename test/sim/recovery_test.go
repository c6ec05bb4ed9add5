//go:build sim

package sim

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/history"
)

var resyncing = history.Setup{Resyncs: true, Unjail: true}

func isolated(validator, seconds int) action {
	return action{Kind: history.Isolate, Validator: validator, N: seconds}
}

func (a action) after(delay time.Duration) action { return a.during(0, delay) }

func init() {
	maps.Copy(scenarios, map[string]history.History{
		"halt-proof":              scenario(resyncing, on(history.Recover, 0).after(20*time.Second)),
		"recover-failed-template": scenario(resyncing, on(history.RollCrashing, 0), isolated(0, 70), isolated(1, 70), on(history.Recover, 0)),
		"resync-quorum":           scenario(resyncing, isolated(4, 45), on(history.Resync, 2).after(10*time.Second)),
		"resync-deadline":         scenario(resyncing, on(history.ResyncSlow, 2)),
	})
}

// A refusal or a stall violates no invariant, so this test requires that each remedy works. Once it
// has deleted a pod, reconcile must finish it after a kill at any effect.
func TestRecoveryRemedies(t *testing.T) {
	const late = 80 * time.Second // the validator is jailed by then
	remedies := [][]action{
		{on(history.Resync, 2)},
		{on(history.CorruptData, 2), on(history.ResyncArchive, 2).after(5 * time.Second)},
		{on(history.Diverge, 2), on(history.Resync, 2).after(late)},
		{on(history.LoseVolume, 2), on(history.Resync, 2).after(5 * time.Second)},
		{on(history.PanicSoon, 0), on(history.RecoverImage, 0).after(5 * time.Second)},
		{{Kind: history.ScaleSet, N: 1}, on(history.Recover, 0).after(5 * time.Second)},
		{{Kind: history.ScaleSet, N: 1}, on(history.DeletePod, 0), {Kind: history.Scale, N: initialValidators, Delay: 5 * time.Second}},
	}
	outcome := func(h history.History) (Result, string) {
		r := play(t, h, false)
		trace := h.String() + "\n" + strings.Join(r.Trace, "\n")
		require.Nil(t, r.Violation, trace)
		return r, trace
	}
	for _, each := range []bool{false, true} {
		setup := resyncing
		setup.Each = each
		for _, actions := range remedies {
			if each && actions[0].Kind == history.ScaleSet {
				continue
			}
			r, trace := outcome(scenario(setup, actions...))
			require.NoError(t, r.Commands[0].Err, trace)
			require.True(t, r.Ready, trace)
			for effect := 1; effect < r.Commands[0].Effects && !each; effect++ {
				killed := slices.Clone(actions)
				killed[len(killed)-1] = killed[len(killed)-1].killedAfter(effect)
				r, trace := outcome(scenario(setup, killed...))
				require.True(t, r.Ready || !strings.Contains(trace, "delete pods/"), trace)
			}
		}
	}
	for name, want := range map[string]fault.Code{"halt-proof": fault.Refused, "recover-failed-template": fault.Refused, "resync-deadline": fault.TimedOut} {
		r, trace := outcome(scenarios[name])
		require.Equal(t, want, fault.CodeOf(r.Commands[len(r.Commands)-1].Err), trace)
	}
	r, trace := outcome(scenario(resyncing, on(history.ResyncDamaged, 2)))
	require.Equal(t, fault.Refused, fault.CodeOf(r.Commands[0].Err), trace)
	require.True(t, r.Ready, trace)
}
