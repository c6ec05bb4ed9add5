package sim

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
)

// requests is an upper bound of the stake movements that the user has asked for (I4). A request
// may be refused, interrupted or overtaken, so the desired count is only known to be in a range.
type requests struct {
	lowest, highest int
	// stakes and unstakes are how many validators may join and leave without being named.
	stakes, unstakes int
	// removed and returned are the validators that the user has named.
	removed, returned []*validator
}

func newRequests() requests { return requests{lowest: initialValidators, highest: initialValidators} }

func (r *requests) requestCount(n int) {
	r.stakes += max(0, n-r.lowest)
	r.unstakes += max(0, r.highest-n)
	r.lowest, r.highest = min(r.lowest, n), max(r.highest, n)
}

// requestReplicas is a request for the count that the replicas of the shared StatefulSet stand for.
func (w *world) requestReplicas(replicas int) {
	w.requestCount(workload.OrderOf(w.network()).Count(replicas))
}

func (r *requests) requestRemoval(v *validator) {
	r.removed = append(r.removed, v)
	r.lowest--
}

func (r *requests) requestReplacement(v *validator) {
	r.removed = append(r.removed, v)
	r.stakes++
	r.highest++
}

func (r *requests) requestReturn(v *validator) {
	r.returned = append(r.returned, v)
	r.highest++
}

// allows reports whether a transaction was asked for, and uses up the request.
func (r *requests) allows(m chainmodel.Message, v *validator) bool {
	switch {
	case m == chainmodel.Stake && !slices.Contains(r.returned, v):
		r.stakes--
	case m == chainmodel.Unstake && !slices.Contains(r.removed, v):
		r.unstakes--
	}
	return r.stakes >= 0 && r.unstakes >= 0
}
