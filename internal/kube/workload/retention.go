package workload

import (
	"context"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file keeps the claims of the pods that a scale-down removes.

const retentionField = "persistentVolumeClaimRetentionPolicy"

func deletesClaimsWhenScaled(set *appsv1.StatefulSet) bool {
	policy := set.Spec.PersistentVolumeClaimRetentionPolicy
	return policy != nil && policy.WhenScaled == appsv1.DeletePersistentVolumeClaimRetentionPolicyType && len(set.Spec.VolumeClaimTemplates) > 0
}

func wouldDeleteClaims(set *appsv1.StatefulSet, replicas int) bool {
	return replicas < Replicas(set) && deletesClaimsWhenScaled(set)
}

// retainClaims adds whenScaled: Retain to the patch of a spec that lowers the replicas. The controller gives a claim to its pod,
// for the garbage collector, only if it sees Delete together with the lower count. So one patch needs no wait.
func retainClaims(set *appsv1.StatefulSet, spec map[string]any) {
	if replicas, scales := spec["replicas"].(int); scales && wouldDeleteClaims(set, replicas) {
		spec[retentionField] = map[string]any{"whenScaled": appsv1.RetainPersistentVolumeClaimRetentionPolicyType}
	}
}

// releaseRetentionOwnership lets a later server-side apply of the user's manifest change the policy again. An error is ignored,
// because it merely leaves a conflict in place.
func (w *statefulSet) releaseRetentionOwnership(ctx context.Context, set *appsv1.StatefulSet, auth WriteAuth) {
	_ = w.object().setManagers(ctx, set, auth, func(set *appsv1.StatefulSet) ([]metav1.ManagedFieldsEntry, bool) {
		return fieldmanager.ReleaseSubtrees(set.ManagedFields, []string{"spec", retentionField})
	})
}

// CheckClaimsKept returns an error if a GitOps tool could restore whenScaled: Delete while a node's pod terminates.
func (u *NodeStates) CheckClaimsKept(ordinal int) error {
	state := u.ByOrdinal[ordinal]
	if !state.DeletesClaimsWhenScaled || state.GitOps.Tool == "" {
		return nil
	}
	return fault.New(fault.Refused, "%s is not stopped, because Kubernetes would delete its claims with the signing state", u.Layout.DisplayName(ordinal)).
		Because("%s applies %s with whenScaled: Delete", state.GitOps.Tool, u.Layout.Workload(ordinal)).
		WithAdvice("in its manifest, set spec.%s.whenScaled to Retain, then %s", retentionField, remedy.RunCommandAgain)
}
