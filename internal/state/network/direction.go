package network

import (
	appsv1 "k8s.io/api/apps/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// ScalesDown reports whether reaching the wanted count takes a scale-down. shared is the
// StatefulSet of all validators, or nil when each has its own workload.
func ScalesDown(n *v1alpha1.ValidatorNetwork, order roster.Order, shared *appsv1.StatefulSet, wanted int) bool {
	surplus := wanted < int(n.Status.Bonded)
	if shared == nil {
		return surplus
	}
	// An interrupted removal or a manual scale-down leaves the right number of pods and too many
	// stakes, which a scale-up would not touch.
	running := order.Count(workload.Replicas(shared))
	return wanted < running || wanted == running && surplus
}
