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

func flawed(validator int, archive string) action {
	return action{Kind: history.ResyncDamaged, Validator: validator, N: slices.Index(flawedArchives[:], archive)}
}

func (a action) after(delay time.Duration) action { return a.during(0, delay) }

func init() {
	maps.Copy(scenarios, map[string]history.History{
		"halt-proof":              scenario(resyncing, on(history.Recover, 0).after(20*time.Second)),
		"recover-failed-template": scenario(resyncing, on(history.RollCrashing, 0), isolated(0, 70), isolated(1, 70), on(history.Recover, 0)),
		"resync-quorum":           scenario(resyncing, isolated(4, 45), on(history.Resync, 2).after(10*time.Second)),
		"resync-deadline":         scenario(resyncing, on(history.ResyncSlow, 2)),
		"resync-revert":           scenario(resyncing, flawed(2, oldArchive)),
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
}

// A signing validator ends up on its previous data, also if the run is killed at any effect.
func TestAResyncFromAnUnusableArchiveIsRolledBack(t *testing.T) {
	for archive, want := range map[string]fault.Code{damagedArchive: fault.Refused, brokenArchive: fault.Refused, largeArchive: fault.Refused, oldArchive: fault.TimedOut} {
		for effect, effects := 0, 1; effect < effects; effect++ {
			a := flawed(2, archive)
			if effect > 0 {
				a = a.killedAfter(effect)
			}
			r := play(t, scenario(resyncing, a), false)
			trace := archive + "\n" + strings.Join(r.Trace, "\n")
			require.Nil(t, r.Violation, trace)
			require.True(t, r.Ready, trace)
			require.NotContains(t, trace, "stays with its new data")
			if effect == 0 {
				effects = r.Commands[0].Effects
				require.Equal(t, want, fault.CodeOf(r.Commands[0].Err), trace)
				require.ErrorContains(t, r.Commands[0].Err, "the node has its previous chain data", trace)
			}
		}
	}
}
