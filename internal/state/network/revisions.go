package network

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file maintains two lists of pod template revisions, which decide whether a chain node can be rolled back.
// status.provenRevisions has the revision with which each chain node last worked. status.supersededRevisions has the
// revisions that must not run again, because a newer revision might have migrated the database to a format that they
// cannot open.

// maxRevisions is the CRD's limit for each list of revisions.
const maxRevisions = 32

// MightMigrateData reports whether a transition deploys a revision that might migrate the database, so that the previous
// revision could not open it. A user declares that risk by requesting a restart without rollback. The result is false
// for a nil t.
func MightMigrateData(t *v1alpha1.Transition) bool {
	return transition.TestsNewRevision(t) && t.NoRollback
}

// recordProvenRevision records the revision with which a chain node works. migrated is true if that revision might have
// migrated the database, so that the previous revision must not run again.
func recordProvenRevision(n *v1alpha1.ValidatorNetwork, nodeName, previous, revision string, migrated bool) {
	status := &n.Status
	if status.ProvenRevisions == nil {
		status.ProvenRevisions = map[string]string{}
	}
	status.ProvenRevisions[nodeName] = revision
	if previous == "" || previous == revision {
		return
	}
	// If a node works with a superseded revision again, that revision can evidently open the database.
	status.SupersededRevisions = withoutRevision(status.SupersededRevisions, revision)
	if migrated || IsRevisionIrreversible(n, revision) {
		status.SupersededRevisions = withNewest(status.SupersededRevisions, previous)
	}
}

// savePreviousRevision is called before next replaces a node's current transition. Suppose that the current transition
// goes from revision A to B, and next goes from B to C. Once the current transition is replaced, the status might no
// longer show that the node worked with A. The function therefore saves A in status.provenRevisions, unless that map
// already has an entry for the node.
func savePreviousRevision(n *v1alpha1.ValidatorNetwork, ordinal int, next *v1alpha1.Transition) {
	current := TransitionOf(n, ordinal)
	if !transition.TestsNewRevision(current) || next == nil || next.FromRevision != current.ToRevision {
		return
	}
	if name := roster.LayoutOf(n).Name(ordinal); n.Status.ProvenRevisions[name] == "" {
		const noPrevious, migrated = "", false
		recordProvenRevision(n, name, noPrevious, current.FromRevision, migrated)
	}
	// Normally, completing a transition that might migrate the database marks its old revision as superseded. If next
	// is an upgrade or the recovery of a halted chain, the current transition is never completed. So mark the old
	// revision now.
	if MightMigrateData(current) && transition.TraitsOf(next).RestartsAtHalt {
		n.Status.SupersededRevisions = withNewest(n.Status.SupersededRevisions, current.FromRevision)
	}
}

// observeRevisions records the revisions of working pods that Rollcall has not restarted itself: the pods of an adopted
// or restored network, and those that another tool has replaced.
func observeRevisions(n *v1alpha1.ValidatorNetwork, observed *census.Census) {
	for _, nodes := range [][]census.Validator{observed.Validators, observed.AuxiliaryNodes} {
		for _, node := range nodes {
			state, name := observed.NodeStates.ByOrdinal[node.Ordinal], observed.NodeStates.Layout.Name(node.Ordinal)
			switch stored := n.Status.ProvenRevisions[name]; {
			case stored == state.PodRevision, state.ClusterErr != nil, TransitionOf(n, node.Ordinal) != nil: // already recorded, unknown, or still restarting
			case state.Pod == nil && !state.ExpectsPod:
				delete(n.Status.ProvenRevisions, name)
			case stored != "" && node.StakingRecord.Status == chain.Jailed: // the pod's revision may be the cause of the jailing
			case stored != "" && IsRevisionFailed(n, state.PodRevision): // only a roll can disprove a failure
			case state.PodRevision != "" && isProven(n, observed, node):
				const migrated = false
				recordProvenRevision(n, name, stored, state.PodRevision, migrated)
			}
		}
	}
}

// isProven reports whether a pod has passed the proof of a restart: it has stayed ready for the trial, and its validator
// has signed spec.safety.signedBlocks blocks from it. A node only needs to be synced if it is outside the consensus set, or if it
// shares its remote signer with other nodes.
func isProven(n *v1alpha1.ValidatorNetwork, observed *census.Census, node census.Validator) bool {
	trial := time.Duration(max(n.Spec.Safety.TrialSeconds, observed.NodeStates.ByOrdinal[node.Ordinal].MinReadySeconds)) * time.Second
	if !workload.IsReady(node.Pod) || trial > 0 && observed.TakenAt.Sub(workload.ReadyCondition(node.Pod).LastTransitionTime.Time) < trial {
		return false
	}
	if node.SetEntry != nil && !node.SharesSigner {
		return observed.HasSignedSinceStart(node.Identity.Address, workload.StartedAt(node.Pod), max(1, census.RequiredSignedBlocks(n)))
	}
	synced, _ := observed.IsSynced(&node)
	return synced
}

// ProvenPods returns the pods that have passed the proof of a restart. It returns none while a change is unfinished.
func ProvenPods(n *v1alpha1.ValidatorNetwork, observed *census.Census) (pods []*corev1.Pod) {
	if len(NodesInTransition(n)) > 0 {
		return nil
	}
	for _, node := range observed.AllNodes() {
		if node.StakingRecord.Status != chain.Jailed && isProven(n, observed, node) {
			pods = append(pods, node.Pod)
		}
	}
	return pods
}

// withNewest moves or adds a revision to the front of a list, within the CRD's limit.
func withNewest(revisions []string, revision string) []string {
	revisions = slices.Insert(withoutRevision(revisions, revision), 0, revision)
	return revisions[:min(len(revisions), maxRevisions)]
}

func withoutRevision(revisions []string, revision string) []string {
	return slices.DeleteFunc(revisions, func(r string) bool { return r == revision })
}
