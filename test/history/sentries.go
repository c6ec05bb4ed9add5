package history

import (
	"math/rand/v2"
	"slices"
	"time"
)

// Sentries is where the two further nodes run that share the remote signer of the first validator.
type Sentries string

// The layouts.
const (
	SentriesTogether Sentries = "two further nodes in one StatefulSet"
	SentriesApart    Sentries = "two further nodes with a StatefulSet each"
	// SentriesAsReplicas requires Setup.Each.
	SentriesAsReplicas Sentries = "two further nodes in their validator's StatefulSet"
)

// FirstSentry is the Action.Validator of the first further node. It follows the validators that have keys.
const FirstSentry = 9

func init() { Families["sentries"] = SharedSigner }

// SharedSigner returns a random history of restarts and faults in a network whose first validator has three nodes.
func SharedSigner(seed uint64) History {
	r := rand.New(rand.NewPCG(seed, 53))
	oneIn := dice{r}.oneIn
	s := Setup{Watcher: oneIn(2), OnDelete: oneIn(5), DriftRoll: oneIn(4), ExitsAtHalt: oneIn(3), Ordered: oneIn(4), Unguarded: oneIn(3), Resyncs: true}
	s.Sentries = pick(r, []Sentries{SentriesTogether, SentriesApart, SentriesAsReplicas})
	s.Each = s.Sentries == SentriesAsReplicas || oneIn(2)
	if layout := s.Sentries; oneIn(2) {
		s.World = dice{r}.world()
		s.Sentries, s.Stakes, s.Topology = layout, Stakes{}, ""
	}
	h := History{Seed: seed, Setup: s}
	node := func() int { return pick(r, []int{0, 1, FirstSentry, FirstSentry + 1}) }
	fault := func() Action {
		return Action{Kind: pick(r, []Kind{DeletePod, CrashNode, Isolate, Drain}), Validator: node(), N: pick(r, []int{10, 25}), During: r.IntN(20)}
	}
	for range 1 + r.IntN(2) {
		command := Action{Kind: pick(r, []Kind{Roll, RollOne, RollTemplate, RollTemplate, RollCrashing, RollSilent, Upgrade, Upgrade, Resync, RecoverImage}), Validator: node()}
		if oneIn(2) {
			command.Interruption, command.At = pick(r, interruptions), 1+r.IntN(30)
		}
		if command.Kind == RecoverImage {
			h.Actions, command.Delay = append(h.Actions, Action{Kind: PanicSoon}), 10*time.Second
		} else if oneIn(3) {
			h.Actions = append(h.Actions, fault())
		}
		h.Actions = append(h.Actions, command)
		if oneIn(2) {
			h.Actions = append(h.Actions, fault())
		}
	}
	if !s.Each && oneIn(2) { // with a StatefulSet for each validator, another tool would have to start new pods
		h.Actions = slices.Insert(h.Actions, r.IntN(len(h.Actions)+1), Generate(r.Uint64()).Actions[0])
	}
	return h
}
