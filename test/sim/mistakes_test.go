//go:build sim

package sim

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/test/history"
)

func storedIn(storage history.Storage) history.Setup {
	return history.Setup{Unguarded: true, World: history.World{Storage: storage}}
}

var (
	pruning    = history.Setup{PrunedEnv: true}
	panics     = on(history.PanicSoon, 0)
	deploysFix = on(history.RecoverImage, 0).after(time.Minute)
)

var _ = addScenarios(map[string]history.History{
	"one-node-first":   scenario(storedIn(history.ResettingScript), on(history.Upgrade, 0)),
	"inspect-volumes":  scenario(storedIn(history.HiddenWrongMount), on(history.Roll, 0)),
	"pruned-reference": scenario(pruning, on(history.DeclareUpgrade, 0), on(history.EditTemplate, 0)),
	"trial":            scenario(history.Setup{}, on(history.SetWrongProbe, 0), on(history.Roll, 0), on(history.Nothing, 0).after(5*time.Minute)),
})

// A refusal violates no invariant, so this test requires each outcome.
func TestOrdinaryMistakes(t *testing.T) {
	const lost, notOnClaim = "has lost its chain data", "would lose the chain data"
	hidden, wrong, beside := storedIn(history.HiddenHome), storedIn(history.ResettingScript), storedIn(history.HiddenWrongMount)
	for name, c := range map[string]struct {
		history.History
		code fault.Code
		text string
	}{
		"a roll with a hidden home":       {History: scenario(hidden, on(history.RollTemplate, 0))},
		"an upgrade with a hidden home":   {History: scenario(hidden, on(history.Upgrade, 0))},
		"a retired node without keys":     {History: scenario(hidden, on(history.Remove, 2), on(history.DeleteSecret, 2), on(history.Upgrade, 0))},
		"a recovery with a hidden home":   {History: scenario(hidden, panics, deploysFix)},
		"a scale-down with a hidden home": {History: scenario(hidden, scaleTo(4))},
		"a roll beside the claim":         {scenarios["inspect-volumes"], fault.Refused, notOnClaim},
		"an upgrade beside the claim":     {scenario(beside, on(history.Upgrade, 0)), fault.Refused, notOnClaim},
		"a removal beside the claim":      {scenario(beside, on(history.Remove, 4)), fault.Refused, notOnClaim},
		"a roll that loses data":          {scenario(wrong, on(history.Roll, 0)), fault.TimedOut, lost},
		"a roll after that loss":          {scenario(wrong, on(history.Roll, 0), on(history.Roll, 0).after(time.Minute)), fault.Refused, lost},
		"an upgrade that loses data":      {scenarios["one-node-first"], fault.TimedOut, lost},
		"a recovery that loses data":      {scenario(wrong, panics, deploysFix), fault.TimedOut, lost},
		"a roll with a pruned ConfigMap":  {History: scenario(pruning, on(history.RollTemplate, 0))},
		"a recovery with one":             {History: scenario(pruning, on(history.EditTemplate, 0), panics.after(10*time.Second), deploysFix)},
		"a probe that fails after a time": {scenarios["trial"], fault.TimedOut, "was rolled back"},
	} {
		for _, c.Setup.Each = range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				r := play(t, c.History, false)
				trace, err := strings.Join(r.Trace, "\n"), r.Commands[len(r.Commands)-1].Err
				require.Nil(t, r.Violation, trace)
				require.Equal(t, c.code, fault.CodeOf(err), trace)
				require.Contains(t, step.ErrorLine(err), c.text)
			})
		}
	}
}

func TestAKilledRunRisksNoSecondNode(t *testing.T) {
	for _, h := range []history.History{
		scenarios["one-node-first"], scenario(storedIn(history.HiddenHome), on(history.Upgrade, 0)),
		scenario(storedIn(history.ResettingScript), on(history.Roll, 0)), scenario(storedIn(history.ResettingScript), panics, deploysFix), scenarios["trial"],
	} {
		h.Actions = slices.Clone(h.Actions)
		last := &h.Actions[len(h.Actions)-1]
		for effect := range play(t, h, false).Commands[0].Effects {
			last.Interruption, last.At = history.KillAfter, effect+1
			r := play(t, h, false)
			require.Nil(t, r.Violation, "%s\n%s", h, strings.Join(r.Trace, "\n"))
		}
	}
}
