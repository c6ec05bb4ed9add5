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

// This file chooses how many validators a rolling restart may stop at the same time, and which of them. It considers
// the quorum and the failure domains: Kubernetes nodes, zones or clusters whose validators can fail together.

// restartBatch returns the signing validators that restart together next. The parameter signing lists the candidates,
// and must be sorted by ascending power, which gives the largest batch. The result is empty if the chain cannot
// continue without the first candidate.
func restartBatch(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, signing []census.Validator, atOnce operation.RestartLimit) []census.Validator {
	batchSizeOf := func(order []census.Validator) int {
		return survivableBatchSize(vnet, observed, order[:min(maxStoppable(vnet, observed, order), max(1, int(atOnce)))])
	}
	batch := signing[:batchSizeOf(signing)]
	if atOnce != operation.AutoRestartLimit || len(batch) == 0 {
		return batch
	}
	// Prefer a batch that keeps each failure domain together, if it has at least as many validators as the batch above.
	orders := ordersByDomain(observed, signing, len(batch), v1alpha1.DomainZone)
	if len(observed.Placement().DistributionBy(v1alpha1.DomainCluster).Domains) > 1 {
		orders = append(ordersByDomain(observed, signing, len(batch), v1alpha1.DomainCluster), orders...)
	}
	for _, order := range slices.Backward(orders) {
		if candidateSize := batchSizeOf(order); candidateSize >= len(batch) && candidateSize > 1 {
			batch = order[:candidateSize]
		}
	}
	return slices.SortedFunc(slices.Values(batch), func(a, b census.Validator) int { return cmp.Compare(a.Ordinal, b.Ordinal) })
}

// ordersByDomain returns candidate restart orders, the preferred order first. In each order, the validators of a
// failure domain are adjacent, and so are those of a Kubernetes node.
//
// Domains whose validators fill whole batches of batchSize come first. The leftover validators of the other domains can
// then share a batch.
func ordersByDomain(observed *census.Census, signing []census.Validator, batchSize int, kind v1alpha1.DomainKind) (orders [][]census.Validator) {
	zones, byDomain := observed.Zones(), map[string][]census.Validator{}
	for _, validator := range signing {
		location := observed.Locate(zones, validator)
		name := cmp.Or(location.DomainName(kind), location.Node)
		byDomain[name] = append(byDomain[name], validator)
	}
	var groups [][]census.Validator
	for _, name := range slices.Sorted(maps.Keys(byDomain)) {
		slices.SortStableFunc(byDomain[name], func(a, b census.Validator) int {
			return cmp.Or(cmp.Compare(a.Power(), b.Power()), cmp.Compare(zones.Locate(a.Pod).Node, zones.Locate(b.Pod).Node))
		})
		groups = append(groups, byDomain[name])
	}
	// Sort the domains that fill whole batches first, and then the larger domains first.
	slices.SortStableFunc(groups, func(a, b []census.Validator) int {
		return cmp.Or(cmp.Compare(min(len(a)%batchSize, 1), min(len(b)%batchSize, 1)), cmp.Compare(len(b), len(a)))
	})
	// With unequal voting powers, the first domain may not fit into a batch while another domain does. So also return
	// the orders that start with each of the other domains.
	const maxOrders = 8
	for i := range min(len(groups), maxOrders) {
		orders = append(orders, slices.Concat(slices.Concat(groups[i:], groups[:i])...))
	}
	return orders
}

// survivableBatchSize returns how many validators, counted from the start of batch, can be down without violating
// spec.safety.survive. That setting requires the chain to keep its quorum if a whole failure domain is lost as well. A
// single restart is always allowed, because a rolling restart could otherwise never proceed.
func survivableBatchSize(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, batch []census.Validator) int {
	kind := vnet.Spec.Safety.Survive
	if kind == "" || len(batch) < 2 {
		return len(batch)
	}
	set, indexByName := observed.Placement(), map[string]int{}
	for i, member := range set.Validators {
		indexByName[member.Name] = i
	}
	for i, validator := range batch {
		member := &set.Validators[indexByName[observed.NodeStates.Layout.Name(observed.NodeStates.Layout.ValidatorOf(validator.Ordinal))]]
		member.IsSigning, set.Power.Live = false, set.Power.Live-member.Power
		if set.DistributionBy(kind).IfLost != domains.ChainContinues {
			return max(i, 1)
		}
	}
	return len(batch)
}

// NeedsZones reports whether the plan depends on the zones of the Kubernetes nodes, so that the caller must read them.
func NeedsZones(vnet *v1alpha1.ValidatorNetwork, atOnce operation.RestartLimit) bool {
	return vnet.Spec.Safety.Survive == v1alpha1.DomainZone || atOnce == operation.AutoRestartLimit
}
