package history

import (
	"math/rand/v2"
	"slices"
	"strings"
)

func init() { Families["pauses"] = Pauses }

// Pauses returns a random history of a network in which a validator has a third of the voting power
// or more. It starts with a roll or a halt height, and most of its commands have --allow-pause.
func Pauses(seed uint64) History {
	d := dice{rand.New(rand.NewPCG(seed, 46))}
	h := Generate(d.Uint64())
	h.Seed, h.Setup.World = seed, d.world()
	h.Setup.Stakes = pick(d.Rand, []Stakes{{100}, {100, 100}, {100, 100, 100}, {160, 100, 80, 60}, {60, 60, 400, 60}})
	h.Setup.Resyncs, h.Setup.NodeStatus, h.Setup.BlockProbe = true, d.oneIn(2), d.oneIn(8)
	if h.Setup.Topology == PodNames {
		h.Setup.Window = max(h.Setup.Window, podNamesWindow)
	}
	first := Action{Kind: pick(d.Rand, []Kind{Roll, RollOne, RollTemplate, RollTemplate, RollCrashing, RollSilent, RollBadSettings, Upgrade})}
	if d.oneIn(2) {
		first.Interruption, first.At = pick(d.Rand, interruptions), 1+d.IntN(20)
	}
	h.Actions = withOneFork(slices.Concat(d.vary(h.Setup, first), h.Actions[1:]))
	for i, a := range h.Actions {
		h.Actions[i].AllowPause = (strings.Contains(string(a.Kind), "roll") || a.Kind == UpgradeAtHeight) && !d.oneIn(8)
	}
	h.fit()
	return h
}
