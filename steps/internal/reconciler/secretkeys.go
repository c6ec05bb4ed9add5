package reconciler

import (
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// A reconciliation reads the validators' Secrets to detect a key mismatch: a Secret with another consensus key than the
// validator signs with. This file limits how many Secrets are read.

// maxWatchedSecrets bounds the Secrets that a watcher reads in one reconciliation.
const maxWatchedSecrets = 16

// secretsToRead returns the validators whose Secrets a reconciliation reads. The CronJob reads all Secrets. The watcher
// Deployment reconciles far more often, and its Role allows no watch on Secrets. It therefore reads only the Secrets of
// validators that have a recorded mismatch, have an unfinished change such as a restart (entry.Transition), or are
// down. In a healthy network it reads none.
func (o Options) secretsToRead(n *v1alpha1.ValidatorNetwork, nodeStates *workload.NodeStates) roster.Ordinals {
	var all, mismatched, suspected []int
	for _, entry := range n.Status.Roster {
		ordinal := int(entry.Ordinal)
		all = append(all, ordinal)
		down := !entry.Signing || !workload.IsReady(nodeStates.ByOrdinal[ordinal].Pod)
		switch {
		case entry.KeyMismatch != "":
			mismatched = append(mismatched, ordinal)
		case entry.Transition != nil, entry.Power > 0 && down:
			suspected = append(suspected, ordinal)
		}
	}
	if !o.IsWatcher {
		return all
	}
	selected := slices.Concat(mismatched, suspected)
	selected = selected[:min(len(selected), maxWatchedSecrets)]
	slices.Sort(selected)
	return selected
}

// readSecretKeys returns the keys that the Secrets hold, by ordinal. It is used when the chain's state cannot be read.
// It returns nil if nodeStates is nil.
func readSecretKeys(ctx context.Context, s *step.Session, opts Options, nodeStates *workload.NodeStates) map[int]string {
	if nodeStates == nil {
		return nil
	}
	selected := opts.secretsToRead(s.Network, nodeStates)
	entries := slices.DeleteFunc(slices.Clone(s.Network.Status.Roster), func(e v1alpha1.RosterEntry) bool { return !selected.Has(int(e.Ordinal)) })
	return s.ReadKeyMismatches(ctx, nodeStates, entries)
}
