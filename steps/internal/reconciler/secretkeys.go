package reconciler

import (
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// maxWatchedSecrets bounds the Secrets that a watcher reads in one reconciliation.
const maxWatchedSecrets = 16

// secretsToRead returns the validators whose Secrets a reconciliation reads. The CronJob reads all. A watcher reconciles
// far more often, and its Role allows no watch on Secrets. It therefore reads only those with a recorded mismatch, and
// those whose pod is about to be replaced or does not work. A healthy network costs it no request.
func (c Options) secretsToRead(n *v1alpha1.ValidatorNetwork, units *workload.Units) roster.Ordinals {
	var all, recorded, suspected []int
	for _, e := range n.Status.Roster {
		ordinal := int(e.Ordinal)
		all = append(all, ordinal)
		down := !e.Signing || !workload.Ready(units.Each[ordinal].Pod)
		switch {
		case e.KeyMismatch != "":
			recorded = append(recorded, ordinal)
		case e.Transition != nil, e.Power > 0 && down:
			suspected = append(suspected, ordinal)
		}
	}
	if !c.Watching {
		return all
	}
	selected := slices.Concat(recorded, suspected)
	selected = selected[:min(len(selected), maxWatchedSecrets)]
	slices.Sort(selected)
	return selected
}

// readSecretKeys returns the keys that the Secrets hold, by ordinal, when the chain's state cannot be read. units
// may be nil.
func readSecretKeys(ctx context.Context, s *step.Session, c Options, units *workload.Units) map[int]string {
	if units == nil {
		return nil
	}
	selected := c.secretsToRead(s.Network, units)
	entries := slices.DeleteFunc(slices.Clone(s.Network.Status.Roster), func(e v1alpha1.RosterEntry) bool { return !selected.Has(int(e.Ordinal)) })
	return s.SecretKeys(ctx, units, entries)
}
