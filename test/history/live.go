package history

import (
	"math/rand/v2"
	"slices"
	"time"
)

// Faults of a live network. Except where the text differs, they hit the first of two witnesses.
const (
	FreezeNode        Kind = "fail the consensus of NAME until its process restarts"
	WitnessDown       Kind = "stop a witness for N s"
	WitnessFrozen     Kind = "freeze a witness for N s"
	WitnessLimited    Kind = "rate-limit a witness for N s"
	WitnessBalanced   Kind = "balance a witness between a current and a lagging backend for N s"
	WitnessPruned     Kind = "prune a witness to its last blocks for N s"
	WitnessForked     Kind = "point a witness at a fork for N s"
	WitnessOtherChain Kind = "point a witness at another chain for N s"
	WitnessesLag      Kind = "delay both witnesses by some blocks for N s"
	WitnessesDown     Kind = "stop both witnesses for N s"
)

var (
	witnessFaults = []Kind{
		WitnessDown, WitnessFrozen, WitnessLimited, WitnessBalanced, WitnessPruned, WitnessForked, WitnessOtherChain, WitnessesLag, WitnessesDown,
	}
	soleCommands = []Kind{
		Roll, RollTemplate, RollCrashing, RollSilent, RollUnpullable, RollBadSettings, Upgrade, Upgrade, Upgrade, Rotate, Rotate, Handover, Handover, HandoverOut,
	}
	soleEdits  = []Kind{EditTemplate, Reapply, DeclareUpgrade, DeclareUpgrade, StageUpgrade, PostponeUpgrade, CancelUpgrade}
	soleFaults = []Kind{DeletePod, CrashNode, Isolate, LoseNode, FreezeNode, FreezeNode, KillWatcher}
)

// IsLiveFault reports whether the kind is one of the faults of a live network.
func (k Kind) IsLiveFault() bool { return k == FreezeNode || slices.Contains(witnessFaults, k) }

func init() { Families["live"] = Live }

// Live returns a random history of a sole validator among external ones, mostly with witnesses.
// withOperator adds operator keys outside the cluster.
func Live(seed uint64) History {
	r := rand.New(rand.NewPCG(seed, 40))
	oneIn := dice{r}.oneIn
	h := History{Seed: seed, Setup: Setup{
		Sole: true, Witnesses: !oneIn(5), Each: oneIn(3), Watcher: oneIn(2), Unjail: oneIn(4), Unguarded: oneIn(4), ExitsAtHalt: oneIn(3),
	}}
	if h.Setup.Witnesses && oneIn(2) {
		h.Actions = append(h.Actions, Action{Kind: pick(r, witnessFaults), N: pick(r, []int{20, 60, 150})})
	}
	for i := range 1 + r.IntN(3) {
		var a Action
		switch group := r.IntN(10); {
		case group < 5 || i == 0 && group < 7:
			a.Kind = pick(r, soleCommands)
		case group == 7:
			a.Kind = pick(r, soleEdits)
		case group < 7 && h.Setup.Witnesses:
			a.Kind, a.N = pick(r, witnessFaults), pick(r, []int{10, 25, 70})
		default:
			a.Kind, a.N = pick(r, soleFaults), pick(r, []int{10, 25, 45, 70})
		}
		command := a.Kind.IsCommand()
		if command && oneIn(3) {
			a.Interruption, a.At = pick(r, interruptions), 1+r.IntN(16)
		}
		if i > 0 && !command && !oneIn(3) {
			a.During = 1 + r.IntN(14)
		}
		if oneIn(2) {
			a.Delay = time.Duration(r.IntN(pick(r, []int{30, 400}))) * 100 * time.Millisecond
		}
		h.Actions = append(h.Actions, a)
	}
	return withOperator(h)
}
