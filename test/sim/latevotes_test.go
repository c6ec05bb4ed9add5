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

// warmUp is the time after which the recent commits all have late votes.
const warmUp = 70 * time.Second

var publicChain = history.Setup{Witnesses: true, NoBudget: true, World: history.World{Stakes: history.Stakes{100}, Crowd: 149, MissedVotes: 20, Window: 400}}

var _ = addScenarios(map[string]history.History{
	"rollback-among-late-votes":         scenario(publicChain, on(history.RollSilent, 0).during(0, warmUp)),
	"starved-template":                  scenario(history.Setup{}, rollStarved(3)),
	"starved-template-of-one-validator": scenario(history.Setup{Each: true, Watcher: true}, rollStarved(2)),
	"starved-template-after-a-kill":     scenario(history.Setup{Watcher: true}, rollStarved(3).killedAt("delete the pod of validator-0")),
	"starved-template-twice":            scenario(history.Setup{World: history.World{Window: 400}}, rollStarved(2), rollStarved(2)),
	"starved-template-among-late-votes": scenario(publicChain, rollStarved(3).during(0, warmUp)),
})

func rollStarved(oneIn int) action { return action{Kind: history.RollStarved, N: oneIn} }

// requireExitCodes plays a history with up to 200 seeds. Its last command must have the code in 99% of them.
func requireExitCodes(t *testing.T, h history.History, want fault.Code) {
	t.Helper()
	runs := int(min(*seeds, 200))
	var others []string
	for seed := range runs {
		h.Seed = uint64(seed + 1)
		r := play(t, h, false)
		trace := strings.Join(r.Trace, "\n")
		require.Nil(t, r.Violation, "seed %d\n%s", h.Seed, trace)
		if fault.CodeOf(r.Commands[len(r.Commands)-1].Err) != want {
			others = append(others, trace)
		}
	}
	t.Logf("%d of %d commands exit with code %d", runs-len(others), runs, want)
	require.LessOrEqual(t, len(others), runs/100, others[:min(1, len(others))])
}

func TestLateVotes(t *testing.T) {
	small := history.Setup{World: history.World{MissedVotes: 30, Window: 400}}
	roll := on(history.RollTemplate, 0)
	for name, c := range map[string]struct {
		history history.History
		code    fault.Code
	}{
		"a roll among 150":              {scenario(publicChain, roll.during(0, warmUp)), fault.OK},
		"a stake among 150":             {scenario(publicChain, scaleTo(2).during(0, warmUp)), fault.OK},
		"a roll of five":                {scenario(small, roll.during(0, warmUp)), fault.OK},
		"a scale-up":                    {scenario(small, scaleTo(7).during(0, warmUp)), fault.OK},
		"a scale-down":                  {scenario(small, scaleTo(4).during(0, warmUp)), fault.OK},
		"a starved template among five": {scenario(small, rollStarved(3).during(0, warmUp)), fault.TimedOut},
		"a scale-down just after a validator has stopped": {
			scenario(small, lasting(history.Isolate, 100).during(0, warmUp), scaleTo(4).during(0, 3*time.Second)), fault.Refused,
		},
	} {
		t.Run(name, func(t *testing.T) { requireExitCodes(t, c.history, c.code) })
	}
}
