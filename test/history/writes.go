package history

import "math/rand/v2"

func init() { Families["writes"] = Writes }

// Writes returns a history with an overloaded API server, on which writes fail before or after they take effect.
func Writes(seed uint64) History {
	d := dice{rand.New(rand.NewPCG(seed, 57))}
	h := pick(d.Rand, []Family{Generate, Generate, Generate, Generate, Recovery, Live, Clusters, Pauses})(d.Uint64())
	rates := pick(d.Rand, [][2]int{{10, 0}, {0, 10}, {5, 5}, {0, 20}})
	h.Seed, h.Setup.FailedWrites, h.Setup.LostReplies = seed, rates[0], rates[1]
	h.Setup.JobPolicy = !d.oneIn(4)
	return h
}
