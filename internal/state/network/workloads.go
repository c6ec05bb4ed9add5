package network

import (
	"cmp"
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

// RecordAdoption lets the guard protect a new network at once. observed has the roster, the ConfigMaps and the needs. RecordAdoption does
// nothing if the status already has a roster.
func (s *Store) RecordAdoption(ctx context.Context, observed *v1alpha1.ValidatorNetworkStatus) error {
	_, err := s.UpdateStatus(ctx, 0, func(n *v1alpha1.ValidatorNetwork) bool {
		if len(n.Status.Roster) > 0 {
			return false
		}
		n.Status.Needs = observed.Needs
		withRoster := n.DeepCopy()
		withRoster.Status.Roster = observed.Roster
		n.Status.Workloads = workloadsOf(withRoster)
		if n.Status.ConfigMaps == nil {
			n.Status.ConfigMaps = observed.ConfigMaps
		}
		return true
	})
	if fault.CodeOf(err) == fault.LockLost { // a run has already written the status
		return nil
	}
	return err
}

// NeededNodes returns the nodes of the bonded validators, and the followers that connect them.
func NeededNodes(n *v1alpha1.ValidatorNetwork) roster.Ordinals {
	var bonded roster.Ordinals
	for _, entry := range n.Status.Roster {
		if needsPod(entry) {
			bonded = append(bonded, int(entry.Ordinal))
		}
	}
	layout := roster.LayoutOf(n)
	return layout.NodesOf(bonded.Union(nil)).Union(slices.DeleteFunc(layout.Followers(), func(ordinal int) bool {
		return len(bonded) == 0 || n.Status.Needs == nil || !slices.Contains(n.Status.Needs.Followers, layout.Name(ordinal))
	}))
}

func workloadsOf(n *v1alpha1.ValidatorNetwork) (all []v1alpha1.WorkloadStatus) {
	if len(n.Status.Roster) == 0 && n.Status.LastOperation == nil {
		return n.Status.Workloads // see RecordAdoption
	}
	layout, needed, byName := roster.LayoutOf(n), NeededNodes(n), map[string]v1alpha1.WorkloadStatus{}
	var recorded roster.Ordinals
	for _, entry := range n.Status.Roster {
		recorded = append(recorded, int(entry.Ordinal))
	}
	for _, node := range slices.DeleteFunc(slices.Concat(recorded, layout.AuxiliaryNodes()), layout.LacksPodTemplate) {
		name := layout.Workload(node).Path()
		status, isShared := byName[name]
		status.Name, status.Cluster = name, layout.Cluster(node)
		status.HasOnePod = !isShared && layout.HasNamedValidators() && !roster.IsAuxiliary(node) && !layout.SharesSigner(node) && !layout.SharesStatefulSet(node)
		if needed.Has(node) {
			addNeededPod(&status, layout, node)
		}
		byName[name] = status
	}
	// The policy recognizes a Kubernetes operator's workload by its owner, but a request of kubectl scale has none.
	for _, name := range cmp.Or(n.Status.Needs, &v1alpha1.Needs{}).OperatedWorkloads {
		delete(byName, name)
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

// addNeededPod extends a workload's range of needed pods to a node's pod.
func addNeededPod(status *v1alpha1.WorkloadStatus, layout roster.Layout, node int) {
	ordinal, _ := roster.PodOrdinal(layout.StatefulSetName(node), layout.PodName(node)) // 0 in a Deployment
	if status.NeededPods == 0 || int32(ordinal) < status.FirstPod {
		status.FirstPod = int32(ordinal)
	}
	switch {
	case int32(ordinal) < status.NeededPods:
	case roster.IsFollower(node):
		status.NeededPods, status.Validator, status.Follower = int32(ordinal)+1, "", layout.Name(node)
	default:
		status.NeededPods, status.Validator, status.Follower = int32(ordinal)+1, layout.Name(layout.ValidatorOf(node)), ""
	}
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
