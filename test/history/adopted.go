package history

import "math/rand/v2"

func init() { Families["adopted"] = Adopted }

// Adopted returns a history of a network as adopt leaves it: its drift policy is report, and no run has taken place.
func Adopted(seed uint64) History {
	d := dice{rand.New(rand.NewPCG(seed, 52))}
	h := pick(d.Rand, []Family{Generate, Generate, Generate, Recovery, Nodes, Live, Clusters})(d.Uint64())
	h.Seed, h.Setup.DriftReport = seed, true
	return h
}
