package history

import (
	"math/rand/v2"
	"slices"
)

func init() { Families["tuned"] = Tuned }

// Tuned returns a history with the fields of the spec and the arguments that the other families leave at their defaults.
func Tuned(seed uint64) History {
	d := dice{rand.New(rand.NewPCG(seed, 58))}
	h := pick(d.Rand, []Family{Generate, Generate, Generate, Generate, Recovery, Nodes, Clusters})(d.Uint64())
	h.Seed, h.Setup.Restores, h.Setup.NoBudget = seed, d.oneIn(2), d.oneIn(2)
	h.Setup.SignedBlocks, h.Setup.LockSeconds = pick(d.Rand, []int{1, 1, 5, 10, 100}), pick(d.Rand, []int{0, 5, 30})
	var actions []Action
	for _, a := range h.Actions {
		if slices.Contains([]Kind{Scale, ScaleNetwork, ScaleSet}, a.Kind) && h.Setup.NoBudget && d.oneIn(2) {
			a.N = 2 + d.IntN(2)
		}
		a.AndNext = slices.Contains([]Kind{Remove, Replace, RollOne}, a.Kind) && a.Validator+1 < len(h.Setup.Powers()) && d.oneIn(2)
		if a.Kind.IsCommand() && a.Kind != Reinstate && d.oneIn(4) {
			actions = append(actions, Action{Kind: a.Kind, Validator: a.Validator, N: a.N, Cluster: a.Cluster, Other: a.Other, AndNext: a.AndNext, DryRun: true, During: a.During})
			a.During = 0
		}
		actions = append(actions, a)
	}
	h.Actions, h.Setup.JobPolicy = actions, !d.oneIn(4)
	return h
}
