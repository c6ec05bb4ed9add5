package network

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file maintains status.provenRevisions, the pod template revision with which each node last worked, and
// status.supersededRevisions, the revisions that may no longer be able to open a node's data.

// maxRevisions is the CRD's limit for each list of revisions.
const maxRevisions = 32

// Migrates reports whether a transition (a restart in progress) deploys a revision that may migrate the data,
// so that the previous revision cannot open it. t may be nil.
func Migrates(t *v1alpha1.Transition) bool {
	return transition.TriesRevision(t) && t.NoRollback
}

// noteProven records the revision with which a node works. migrated is true if its previous revision must not run again.
func noteProven(n *v1alpha1.ValidatorNetwork, node, previous, revision string, migrated bool) {
	st := &n.Status
	if st.ProvenRevisions == nil {
		st.ProvenRevisions = map[string]string{}
	}
	st.ProvenRevisions[node] = revision
	if previous == "" || previous == revision {
		return
	}
	// A node that returns to a superseded revision shows that it opens the data.
	st.SupersededRevisions = withoutRevision(st.SupersededRevisions, revision)
	if migrated || Irreversible(n, revision) {
		st.SupersededRevisions = withNewest(st.SupersededRevisions, previous)
	}
}

// keepEvidence saves the revision that a node ran before its pending restart, because the transition next is
// about to overwrite the only record of it.
func keepEvidence(n *v1alpha1.ValidatorNetwork, ordinal int, next *v1alpha1.Transition) {
	t := Transition(n, ordinal)
	if !transition.TriesRevision(t) || next == nil || next.FromRevision != t.ToRevision {
		return
	}
	if name := roster.OrderOf(n).Name(ordinal); n.Status.ProvenRevisions[name] == "" {
		noteProven(n, name, "", t.FromRevision, false)
	}
	if Migrates(t) && transition.Of(next).AtHalt {
		n.Status.SupersededRevisions = withNewest(n.Status.SupersededRevisions, t.FromRevision)
	}
}

// observeRevisions records the pods that work without a transition: those of an adopted or restored
// network, and those that another tool or an earlier version of Rollcall has replaced.
func observeRevisions(n *v1alpha1.ValidatorNetwork, c *census.Census) {
	for _, nodes := range [][]census.Validator{c.Validators, c.Further} {
		for _, v := range nodes {
			unit, name := c.Units.Each[v.Ordinal], c.Units.Order.Name(v.Ordinal)
			switch stored := n.Status.ProvenRevisions[name]; {
			case stored == unit.Revision, unit.Unknown != nil, Transition(n, v.Ordinal) != nil:
			case unit.Pod == nil && !unit.Asked:
				delete(n.Status.ProvenRevisions, name)
			case unit.Revision != "" && works(c, v):
				noteProven(n, name, stored, unit.Revision, false)
			}
		}
	}
}

// works reports whether a validator in the consensus set has signed from its current pod. Any other node, or a
// node that shares its signer, only needs to be synced.
func works(c *census.Census, v census.Validator) bool {
	if !workload.Ready(v.Pod) {
		return false
	}
	if v.Member != nil && !v.SharesSigner {
		return c.Proven(v.Identity.Address, workload.Started(v.Pod), 1)
	}
	synced, _ := c.Synced(&v)
	return synced
}

func withNewest(revisions []string, revision string) []string {
	revisions = slices.Insert(withoutRevision(revisions, revision), 0, revision)
	return revisions[:min(len(revisions), maxRevisions)]
}

func withoutRevision(revisions []string, revision string) []string {
	return slices.DeleteFunc(revisions, func(r string) bool { return r == revision })
}
