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
	"rollback-among-late-votes": scenario(publicChain, on(history.RollSilent, 0).during(0, warmUp)),
})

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
		"a roll among 150":  {scenario(publicChain, roll.during(0, warmUp)), fault.OK},
		"a stake among 150": {scenario(publicChain, scaleTo(2).during(0, warmUp)), fault.OK},
		"a roll of five":    {scenario(small, roll.during(0, warmUp)), fault.OK},
		"a scale-up":        {scenario(small, scaleTo(7).during(0, warmUp)), fault.OK},
		"a scale-down":      {scenario(small, scaleTo(4).during(0, warmUp)), fault.OK},
		"a scale-down just after a validator has stopped": {
			scenario(small, lasting(history.Isolate, 100).during(0, warmUp), scaleTo(4).during(0, 3*time.Second)), fault.Refused,
		},
	} {
		t.Run(name, func(t *testing.T) { requireExitCodes(t, c.history, c.code) })
	}
}
