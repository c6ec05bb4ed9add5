package plan

import (
	"cmp"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/domains"
	"github.com/rollcall-dev/rollcall/internal/operation"
)

// restartBatch returns the signing validators that restart together; none if the chain cannot continue without the
// first. signing must be sorted by ascending power, which gives the largest batch.
func restartBatch(n *v1alpha1.ValidatorNetwork, c *census.Census, signing []census.Validator, atOnce operation.AtOnce) []census.Validator {
	size := func(order []census.Validator) int {
		return survivable(n, c, order[:min(mayStop(n, c, order), max(1, int(atOnce)))])
	}
	batch := signing[:size(signing)]
	if atOnce != operation.Auto || len(batch) == 0 {
		return batch
	}
	// Prefer a batch that keeps each failure domain together, unless it is smaller.
	orders := ordersByDomain(c, signing, len(batch), v1alpha1.DomainZone)
	if len(c.Placement().By(v1alpha1.DomainCluster).Domains) > 1 {
		orders = append(ordersByDomain(c, signing, len(batch), v1alpha1.DomainCluster), orders...)
	}
	for _, order := range slices.Backward(orders) {
		if k := size(order); k >= len(batch) && k > 1 {
			batch = order[:k]
		}
	}
	return slices.SortedFunc(slices.Values(batch), func(a, b census.Validator) int { return cmp.Compare(a.Ordinal, b.Ordinal) })
}

// ordersByDomain returns restart orders in which the validators of each failure domain, and of each Kubernetes
// node, are adjacent. The preferred order is first. Domains that divide evenly into batches of the given size come
// first, so that the remainders of the others can share a batch.
func ordersByDomain(c *census.Census, signing []census.Validator, size int, kind v1alpha1.DomainKind) (orders [][]census.Validator) {
	zones, byDomain := c.Zones(), map[string][]census.Validator{}
	for _, v := range signing {
		at := c.Locate(zones, v)
		name := cmp.Or(at.In(kind), at.Node)
		byDomain[name] = append(byDomain[name], v)
	}
	var groups [][]census.Validator
	for _, name := range slices.Sorted(maps.Keys(byDomain)) {
		slices.SortStableFunc(byDomain[name], func(a, b census.Validator) int {
			return cmp.Or(cmp.Compare(a.Power(), b.Power()), cmp.Compare(zones.Locate(a.Pod).Node, zones.Locate(b.Pod).Node))
		})
		groups = append(groups, byDomain[name])
	}
	slices.SortStableFunc(groups, func(a, b []census.Validator) int {
		return cmp.Or(cmp.Compare(min(len(a)%size, 1), min(len(b)%size, 1)), cmp.Compare(len(b), len(a)))
	})
	// With unequal powers the first domain may not fit, while another one does.
	const tries = 8
	for i := range min(len(groups), tries) {
		orders = append(orders, slices.Concat(slices.Concat(groups[i:], groups[:i])...))
	}
	return orders
}

// survivable returns how many of a batch's first validators may be down while spec.safety.survive still holds. It
// always allows one restart, as spec.safety.faultBudget does.
func survivable(n *v1alpha1.ValidatorNetwork, c *census.Census, batch []census.Validator) int {
	kind := n.Spec.Safety.Survive
	if kind == "" || len(batch) < 2 {
		return len(batch)
	}
	set, index := c.Placement(), map[string]int{}
	for i, h := range set.Holders {
		index[h.Name] = i
	}
	for i, v := range batch {
		h := &set.Holders[index[c.Units.Order.Name(c.Units.Order.ValidatorOf(v.Ordinal))]]
		h.Signs, set.Power.Live = false, set.Power.Live-h.Power
		if set.By(kind).IfLost != domains.Continues {
			return max(i, 1)
		}
	}
	return len(batch)
}

// NeedsZones reports whether a decision depends on zones, so that a run must read them.
func NeedsZones(n *v1alpha1.ValidatorNetwork, atOnce operation.AtOnce) bool {
	return n.Spec.Safety.Survive == v1alpha1.DomainZone || atOnce == operation.Auto
}
