package history

import (
	"math/rand/v2"
	"time"
)

// LargeValidators is the most validators that a Large network can have. Three of them may restart together.
const LargeValidators = 13

// RollCrashingOne passes its first trial, and fails in the batch of one validator.
const RollCrashingOne Kind = "set a template that crashes only in pod N of the network; roll"

func init() { Families["batches"] = Batches }

// Batches returns a random history of a network that grows until validators may restart together,
// and then rolls in batches, with or without minReadySeconds. The roll may be interrupted, and a fault
// or another command may follow.
func Batches(seed uint64) History {
	r := rand.New(rand.NewPCG(seed, 44))
	oneIn := dice{r}.oneIn
	h := History{Seed: seed, Setup: Setup{Large: true, Each: oneIn(3), Watcher: oneIn(3), OnDelete: oneIn(6), Unguarded: oneIn(3), Unjail: oneIn(4)}}
	// The trial of the first validator takes about ten effects, and so does each batch.
	const effects = 45
	roll := Action{Kind: pick(r, []Kind{Roll, Roll, RollTemplate, RollTemplate, RollTemplate, RollSilent})}
	if !oneIn(4) {
		roll.Interruption, roll.At = pick(r, interruptions), 1+r.IntN(effects)
	}
	batches := rand.New(rand.NewPCG(seed, 45))
	h.Setup.MinReadySeconds, h.Setup.AtOnce = pick(batches, []int{0, 0, 10, 70}), pick(batches, []int{0, 0, 2, 3})
	if roll.Kind == RollTemplate && batches.IntN(3) == 0 {
		roll.Kind, roll.N = RollCrashingOne, batches.IntN(InitialValidators)
	}
	h.Actions = []Action{{Kind: Scale, N: pick(r, []int{10, LargeValidators, LargeValidators})}, roll}
	if oneIn(3) {
		return h
	}
	next := Action{
		Kind:      pick(r, []Kind{DeletePod, CrashNode, LoseNode, Isolate, Drain, Roll, RollOne, Remove, EditTemplate, Reapply}),
		Validator: r.IntN(InitialValidators), During: 1 + r.IntN(effects), Delay: time.Duration(r.IntN(60)) * 100 * time.Millisecond,
	}
	if next.Kind == LoseNode || next.Kind == Isolate {
		next.N = pick(r, []int{10, 25, 45})
	}
	h.Actions = append(h.Actions, next)
	return h
}
