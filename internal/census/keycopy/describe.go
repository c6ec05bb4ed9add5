package keycopy

import (
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Remedy is the advice for a Copy.
const Remedy = "remove the private key from that Secret and from its manifest, and delete any pod that has loaded it (docs/guides/move-a-key.md#if-the-key-returns)"

// Describe states where the copy is, and where the key belongs.
func (c Copy) Describe(n *v1alpha1.ValidatorNetwork) string {
	order, holder := roster.OrderOf(n), "a remote signer"
	if home := order.Cluster(c.Ordinal); home != c.Cluster {
		holder = "cluster " + home
	} else if slices.Contains(census.Elsewhere(n), c.Ordinal) {
		holder = "another network"
	}
	return fmt.Sprintf("the private consensus key of %s belongs to %s, but Secret %s%s holds it, so a pod could double-sign",
		order.Title(c.Ordinal), holder, c.Secret, kube.InCluster(c.Cluster))
}
