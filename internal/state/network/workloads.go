package network

import (
	"context"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file derives status.workloads, which the admission policy in manifests/cluster/guard.yaml reads.

// AreWorkloadsOutdated reports whether the next write of the status would change status.workloads.
func AreWorkloadsOutdated(n *v1alpha1.ValidatorNetwork) bool {
	return !slices.Equal(n.Status.Workloads, workloadsOf(n))
}

// RecordAdoption lets the guard protect a new network at once. It does nothing if the status already has a roster.
func (s *Store) RecordAdoption(ctx context.Context, entries []v1alpha1.RosterEntry, configMaps []v1alpha1.ConfigMapStatus) error {
	_, err := s.UpdateStatus(ctx, 0, func(n *v1alpha1.ValidatorNetwork) bool {
		if len(n.Status.Roster) > 0 {
			return false
		}
		withRoster := n.DeepCopy()
		withRoster.Status.Roster = entries
		n.Status.Workloads = workloadsOf(withRoster)
		if n.Status.ConfigMaps == nil {
			n.Status.ConfigMaps = configMaps
		}
		return true
	})
	if fault.CodeOf(err) == fault.LockLost { // a run has already written the status
		return nil
	}
	return err
}

func workloadsOf(n *v1alpha1.ValidatorNetwork) (all []v1alpha1.WorkloadStatus) {
	if len(n.Status.Roster) == 0 && n.Status.LastOperation == nil {
		return n.Status.Workloads // see RecordAdoption
	}
	layout, byName := roster.LayoutOf(n), map[string]v1alpha1.WorkloadStatus{}
	var recorded, bonded roster.Ordinals
	for _, entry := range n.Status.Roster {
		recorded = append(recorded, int(entry.Ordinal))
		if needsPod(entry) {
			bonded = append(bonded, int(entry.Ordinal))
		}
	}
	bonded = bonded.Union(nil)
	for _, node := range slices.Concat(recorded, layout.AuxiliaryNodes()) {
		if !layout.HasPodTemplate(node) {
			continue
		}
		name := layout.Workload(node).Path()
		status := byName[name]
		status.Name = name
		podOrdinal, _ := roster.PodOrdinal(layout.StatefulSetName(node), layout.PodName(node)) // 0 in a Deployment
		if validator := layout.ValidatorOf(node); bonded.Has(validator) && int32(podOrdinal) >= status.NeededPods {
			status.NeededPods, status.Validator = int32(podOrdinal)+1, layout.Name(validator)
		}
		byName[name] = status
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		status := byName[name]
		if !layout.HasNamedValidators() && name == layout.Workload(0).Path() {
			status.QuorumPods = quorumPods(n, status.NeededPods)
		}
		all = append(all, status)
	}
	return all
}

// needsPod reports whether a validator is in the consensus set, or may enter it before the status is written again.
func needsPod(entry v1alpha1.RosterEntry) bool {
	state := chain.Status(entry.State)
	return state != chain.Moved && (entry.Power > 0 || state == chain.Bonded || entry.InFlight != nil || entry.Tx != "" && state == chain.Unstaked)
}

// quorumPods returns how many of the neededPods of a shared StatefulSet must stay, if the last pods stop before their
// validators are unstaked.
func quorumPods(n *v1alpha1.ValidatorNetwork, neededPods int32) int32 {
	var power quorum.Power
	var members int32
	for _, entry := range n.Status.Roster {
		power.Total += entry.Power
	}
	for _, entry := range n.Status.Roster { // by ordinal
		if entry.Power > 0 {
			members++
		}
		if entry.Signing {
			power.Live += entry.Power
		}
		if power.HasQuorum() && members >= n.Spec.Safety.MinValidators {
			return entry.Ordinal + 1
		}
	}
	return neededPods
}
