package network

import (
	appsv1 "k8s.io/api/apps/v1"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// ScalesDown reports whether reaching the desired validator count requires a scale-down. shared is the
// StatefulSet of all validators, or nil if each has its own workload.
func ScalesDown(n *v1alpha1.ValidatorNetwork, order roster.Order, shared *appsv1.StatefulSet, wanted int) bool {
	surplus := wanted < int(n.Status.Bonded)
	if shared == nil {
		// As in Census.Running, a validator outside the consensus set counts until it is removed.
		counted := slices.DeleteFunc(slices.Clone(n.Status.Roster), func(e v1alpha1.RosterEntry) bool {
			status := chain.Status(e.State)
			return !status.Staked() && status != chain.Moved || order.IsRetired(int(e.Ordinal))
		})
		if len(counted) > 0 && wanted > len(counted) { // replacements join before the retired validators leave
			return false
		}
		return surplus || wanted < len(counted)
	}
	// An interrupted removal or a manual scale-down leaves the right number of pods and too many
	// stakes, which a scale-up would not touch.
	running := order.Count(workload.Replicas(shared))
	return wanted < running || wanted == running && surplus
}
