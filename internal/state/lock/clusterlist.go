package lock

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// A lock can span several Kubernetes clusters, its member clusters. This file makes a change of that list safe: a run
// with the old list and a run with the new list must never both hold the lock. Each version of the list has a
// generation number. To win a cluster is to write this run into the lock object there as its holder.

// requirements describe which clusters an acquisition must win.
type requirements struct {
	// minClusters is how many member clusters must be won: a majority, or all if the member list is new.
	minClusters int
	// isNewList is true if this acquisition introduces a new member list.
	isNewList bool
	// previousLists are the previous member lists. The acquisition must win a majority of each.
	previousLists [][]string
	// leavingReadings has the lock as it was read in each cluster that is in a previous list, but not in the new list.
	leavingReadings []lockReading
}

// requirementsFor compares this run's list of member clusters with the lists that the lock objects record.
//
// A list is in effect if a majority of its clusters record it. An acquisition records a new list only after it has won
// all clusters of that list and a majority of every previous list. Until then, the objects keep the previous list, and
// store the generation of the new list in spec.foundingGeneration. In that intermediate state, runs with the previous
// list are refused, but the new list is not in effect yet.
func (l *Lock) requirementsFor(ctx context.Context, readings []lockReading) (requirements, error) {
	required := requirements{minClusters: l.quorum()}
	clustersWithThisList := 0
	for _, reading := range successfulReadings(readings) {
		if reading.lock == nil {
			continue
		}
		spec := reading.lock.Spec
		switch {
		case len(l.memberNames) == 0 && len(spec.Members) > 0:
			return required, fault.New(fault.Config,
				"acquire lock %s: the lock spans the member clusters %s (generation %d), but this run is configured for a single cluster",
				l.name, strings.Join(spec.Members, ", "), spec.Generation).WithAdvice("set spec.clusters to the same member list")
		case spec.Generation > l.generation:
			return required, fault.New(fault.Config, "acquire lock %s: this run's member list (%s) is generation %d, but cluster %s has generation %d (%s)",
				l.name, strings.Join(l.memberNames, ", "), l.generation, reading.cluster.name, spec.Generation, strings.Join(spec.Members, ", ")).
				WithAdvice("update spec.clusters to the newer member list")
		case spec.FoundingGeneration > l.generation:
			return required, fault.New(fault.Config,
				"acquire lock %s: generation %d of the member list is being introduced%s, but this run's list (%s) is generation %d",
				l.name, spec.FoundingGeneration, reading.cluster.clusterSuffix(), cmp.Or(strings.Join(l.memberNames, ", "), "single cluster"), l.generation).
				WithAdvice("update spec.clusters to the newer member list")
		case spec.Generation == l.generation && !slices.Equal(spec.Members, l.memberNames):
			return required, fault.New(fault.Config, "acquire lock %s: this run's member list (%s) differs from the list in cluster %s for generation %d (%s)",
				l.name, strings.Join(l.memberNames, ", "), reading.cluster.name, l.generation, strings.Join(spec.Members, ", ")).
				WithAdvice("increase spec.clusters.generation when you change the list")
		case spec.Generation == l.generation:
			clustersWithThisList++
		case len(spec.Members) > 0:
			required.previousLists = append(required.previousLists, spec.Members)
		case spec.Token > 0: // the cluster had a single-cluster lock
			required.previousLists = append(required.previousLists, []string{reading.cluster.name})
		}
	}
	if len(l.memberNames) == 0 || clustersWithThisList >= l.quorum() {
		required.previousLists = nil
		return required, nil
	}
	err := l.addNewListRequirements(ctx, readings, &required)
	return required, err
}

// addNewListRequirements adds the requirements for the first acquisition with a new member list. It needs every
// cluster of the list, so that no previous list is overlooked. It also needs a majority of each previous list,
// so that a run with such a list can never hold the lock again.
func (l *Lock) addNewListRequirements(ctx context.Context, readings []lockReading, required *requirements) error {
	required.isNewList, required.minClusters = true, len(l.members)
	for _, reading := range readings {
		if reading.err != nil {
			return fault.New(fault.CodeOf(reading.err),
				"acquire lock %s: the member list %s (generation %d) is new, so all of its clusters must respond once: %w",
				l.name, strings.Join(l.memberNames, ", "), l.generation, reading.err)
		}
	}
	var leaving []*memberCluster
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(required.previousLists...)))) {
		if slices.Contains(l.memberNames, name) {
			continue
		}
		i := slices.IndexFunc(l.formerMembers, func(m *memberCluster) bool { return m.name == name })
		if i < 0 {
			return fault.New(fault.Config, "acquire lock %s: cluster %s is leaving the member list, but this run has no credentials for it", l.name, name).
				WithAdvice("keep the cluster in the member clusters' kubeconfig until the first run with the new list has acquired the lock")
		}
		leaving = append(leaving, l.formerMembers[i])
	}
	if len(leaving) > 0 {
		required.leavingReadings = l.readAll(ctx, leaving)
	}
	return nil
}

// coversPreviousLists reports whether this run can take the lock in a majority of the clusters of every previous member
// list. Each claim says whether it can take the lock in one cluster.
func (required requirements) coversPreviousLists(claims []claim) bool {
	for _, list := range required.previousLists {
		takeable := 0
		for _, c := range claims {
			if c.canTake && c.err == nil && slices.Contains(list, c.cluster.name) {
				takeable++
			}
		}
		if takeable < kube.Majority(len(list)) {
			return false
		}
	}
	return true
}
