package gate

import (
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census/keycopy"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// CheckNoKeyCopies returns a fault.Refused error if a validator's private key also exists in a Kubernetes cluster that
// does not run the validator. A pod there could double-sign. In each such cluster, the function searches the
// validator's key Secret. If the cluster has a StatefulSet with the validator's name, it also searches the Secrets that
// this StatefulSet mounts. addresses holds the consensus addresses by ordinal (the validator's number in the network).
//
// Unreadable clusters and Secrets are skipped, because otherwise the loss of one cluster would stop every run.
func CheckNoKeyCopies(ctx context.Context, session *step.Session, addresses map[int]string) error {
	if !session.Layout.IsMultiCluster() || session.Network.Spec.Clusters == nil || guardswitch.DisabledByTest("key-copies") {
		return nil
	}
	locations := keycopy.Locations{}
	for _, cluster := range session.Network.Spec.Clusters.Names {
		for ordinal, address := range addresses {
			if session.Layout.Cluster(ordinal) != cluster {
				locations.Add(cluster, ordinal, address)
			}
		}
	}
	found := keycopy.Search{Clients: session.Clients, Layout: session.Layout}.FindCopies(ctx, locations)
	if errs := slices.Concat(found.ReadErrors, found.PermissionErrors); len(errs) > 0 {
		session.Log.Warn("the search for copies of consensus keys is incomplete", "error", errs[0])
	}
	if len(found.Copies) == 0 {
		return nil
	}
	keyCopy := found.Copies[0]
	return fault.New(fault.Refused, "%s runs in cluster %s, but its private consensus key is in cluster %s: a pod there would double-sign",
		session.Layout.DisplayName(keyCopy.Ordinal), session.Layout.Cluster(keyCopy.Ordinal), keyCopy.Cluster).
		Because("entry %s of Secret %s/%s holds key %s", keyCopy.Entry, session.Clients.Namespace, keyCopy.Secret, addresses[keyCopy.Ordinal]).
		WithAdvice("in cluster %s, %s, then %s; the destination of a move starts with a temporary key",
			keyCopy.Cluster, remedy.RemoveKeyCopy.WithText("remove that entry and delete any pod that has loaded it"), remedy.RunCommandAgain)
}
