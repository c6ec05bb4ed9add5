package gate

import (
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census/keycopy"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// RefuseKeyCopies returns a fault.Refused if a validator's private key also exists in another of the network's
// Kubernetes clusters. It searches the Secret with the validator's name, and the Secrets that the StatefulSet with
// that name mounts. addresses holds the consensus addresses by ordinal.
//
// Unreadable clusters and Secrets are skipped, because otherwise the loss of one cluster would stop every run.
func RefuseKeyCopies(ctx context.Context, s *step.Session, addresses map[int]string) error {
	if !s.Order.Spread() || s.Network.Spec.Clusters == nil || control.Disabled("key-copies") {
		return nil
	}
	places := keycopy.Places{}
	for _, member := range s.Network.Spec.Clusters.Names {
		for o, address := range addresses {
			if s.Order.Cluster(o) != member {
				places.Add(member, o, address)
			}
		}
	}
	found := keycopy.Search{Clients: s.Clients, Order: s.Order}.In(ctx, places)
	if errs := slices.Concat(found.Unread, found.Denied); len(errs) > 0 {
		s.Log.Warn("the search for copies of consensus keys is incomplete", "error", errs[0])
	}
	if len(found.Copies) == 0 {
		return nil
	}
	c := found.Copies[0]
	return fault.New(fault.Refused, "%s runs in cluster %s, but its private consensus key is in cluster %s: a pod there would double-sign", s.Order.Title(c.Ordinal), s.Order.Cluster(c.Ordinal), c.Cluster).
		Because("entry %s of Secret %s/%s holds key %s", c.Entry, s.Clients.Namespace, c.Secret, addresses[c.Ordinal]).
		Hint("in cluster %s, %s, then %s; the destination of a move starts with a temporary key",
			c.Cluster, remedy.RemoveKeyCopy.As("remove that entry and delete any pod that has loaded it"), remedy.CommandAgain)
}
