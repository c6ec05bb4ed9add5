package keycopy

import (
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file has the messages about a Copy: a validator's private consensus key that was found in a Secret that must
// not hold it. A pod that mounts such a Secret could double-sign.

// RemovalAdvice explains to the user how to remove a Copy.
const RemovalAdvice = "remove the private key from that Secret and from its manifest, and delete any pod that has loaded it (docs/guides/move-a-key.md#if-the-key-returns)"

// Describe states where the copy is, and where the key belongs.
func (c Copy) Describe(vnet *v1alpha1.ValidatorNetwork) string {
	layout, holder := roster.LayoutOf(vnet), "a remote signer"
	if homeCluster := layout.Cluster(c.Ordinal); homeCluster != c.Cluster {
		holder = "cluster " + homeCluster
	} else if slices.Contains(census.ValidatorsWithMovedKey(vnet), c.Ordinal) {
		holder = "another network"
	}
	return fmt.Sprintf("the private consensus key of %s belongs to %s, but Secret %s%s holds it, so a pod could double-sign",
		layout.DisplayName(c.Ordinal), holder, c.Secret, kube.ClusterSuffix(c.Cluster))
}
