package history

import "math/rand/v2"

func init() { Families["harsh"] = Harsh }

// Harsh returns a history of a family that concentrates on one feature, under the conditions that those
// families leave out: failed and slow requests, missed votes, slow starts, and unequal stakes.
func Harsh(seed uint64) History {
	d := dice{rand.New(rand.NewPCG(seed, 50))}
	h := pick(d.Rand, []Family{Clusters, Clusters, Clusters, SharedSigner, SharedSigner, Pauses, Live, Batches})(d.Uint64())
	h.Seed = seed
	w := &h.Setup.World
	for _, rate := range []*int{&w.FailedReads, &w.SlowReads, &w.FailedQueries, &w.SlowQueries, &w.MissedVotes} {
		*rate = pick(d.Rand, []int{0, 2, 10})
	}
	if w.StartSeconds == 0 && d.oneIn(3) {
		w.StartSeconds, w.RestartSeconds, w.Window = 20, 35, max(w.Window, 400)
	}
	if d.oneIn(2) {
		for i, power := range h.Setup.Powers() {
			w.Stakes[i] = power * (85 + d.Int64N(31)) / 100
		}
	}
	return h
}
