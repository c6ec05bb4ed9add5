package network

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// ScaleDirection returns the operation that reaches the desired count.
func ScaleDirection(n *v1alpha1.ValidatorNetwork, workloads *workload.NodeStates, desired int) operation.Name {
	if NeedsScaleDown(n, workloads.Layout, workloads.SharedStatefulSet, desired) {
		return operation.ScaleDown
	}
	return operation.ScaleUp
}

// NeedsScaleDown reports whether reaching the desired validator count requires a scale-down. layout maps the
// validators' names to their indexes (ordinals). sharedSet is the StatefulSet of all validators, or nil if each
// validator has its own workload.
func NeedsScaleDown(n *v1alpha1.ValidatorNetwork, layout roster.Layout, sharedSet *appsv1.StatefulSet, desired int) bool {
	tooManyBonded := desired < int(n.Status.Bonded)
	if sharedSet == nil {
		// Count the validators that have a stake, or whose key has moved to another ValidatorNetwork, unless they are
		// retired (removed by name). A validator outside the consensus set, such as a jailed validator, counts until it
		// is removed. So does a member that was unstaked outside Rollcall, whereas a stake outside Rollcall does not count.
		counted := slices.DeleteFunc(slices.Clone(n.Status.Roster), func(entry v1alpha1.RosterEntry) bool {
			status := chain.Status(entry.State)
			if census.IsChangedManually(n, layout, int(entry.Ordinal), chain.StakingRecord{Status: status}) {
				return !layout.Members().Has(int(entry.Ordinal))
			}
			return !status.IsStaked() && status != chain.Moved || layout.IsRetired(int(entry.Ordinal))
		})
		// If validators are missing, a scale-up comes first: new validators join before the retired validators leave.
		if len(counted) > 0 && desired > len(counted) {
			return false
		}
		return tooManyBonded || desired < len(counted)
	}
	// An interrupted removal or a manual scale-down of the StatefulSet can leave the right number of pods, but too many
	// staked validators. Only a scale-down unstakes them.
	running := layout.ValidatorCountForReplicas(workload.Replicas(sharedSet))
	return desired < running || desired == running && tooManyBonded
}
