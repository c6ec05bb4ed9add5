// Package hazard finds settings of a validator's workload that could halt the chain, delete a signing state
// (priv_validator_state.json, which prevents double-signing), or block an upgrade or a recovery, and returns the fix
// for each.
//
// It recognizes Helm, Argo CD and Flux by their labels and annotations, and Kubernetes operators by owner references.
// It cannot see settings in an image, in a Secret or on a volume, or what a script or a plain kubectl delete would
// remove.
package hazard

import (
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
)

// FindUnpausedRollout returns a finding if the controller of a StatefulSet would restart validators when the pod
// template changes. That is unsafe: the controller waits only for a pod's readiness, not for its signatures, and it
// ignores other StatefulSets. A rollout is paused by a partition above all ordinals, or by OnDelete.
func FindUnpausedRollout(set *appsv1.StatefulSet) (diag.Finding, bool) {
	strategy := set.Spec.UpdateStrategy
	if strategy.Type == appsv1.OnDeleteStatefulSetStrategyType {
		return diag.Finding{}, false
	}
	if r := strategy.RollingUpdate; r != nil && ptr.Deref(r.Partition, 0) >= max(ptr.Deref(set.Spec.Replicas, 1), 1) {
		return diag.Finding{}, false
	}
	return diag.Finding{
		Check: diag.UpdateStrategy, Severity: diag.Failed,
		Message: DescribeUnpausedRollout([]string{set.Name}),
		Advice:  edit.Patch("StatefulSet", set, `{"spec":{"updateStrategy":{"type":"RollingUpdate","rollingUpdate":{"partition":1000}}}}`).Advice(),
	}, true
}

// DescribeUnpausedRollout returns the message of FindUnpausedRollout for one or more StatefulSets.
func DescribeUnpausedRollout(sets []string) string {
	if len(sets) == 1 {
		return fmt.Sprintf("a change of the pod template of StatefulSet %s restarts its pods without a quorum check", sets[0])
	}
	return fmt.Sprintf("a change of the pod templates of StatefulSets %s restarts their pods without a quorum check", strings.Join(sets, ", "))
}

// CanPauseRollout reports whether Rollcall can pause a StatefulSet's rollout. A Kubernetes operator would revert that.
func CanPauseRollout(set *appsv1.StatefulSet) bool { return metav1.GetControllerOf(set) == nil }

// FindVolumeDeletionRisk returns a finding if a PersistentVolumeClaim would be deleted together with the validator's
// workload. set is nil for a workload that is not a StatefulSet. The data survives if the volume's reclaim policy is
// Retain.
func FindVolumeDeletionRisk(claim *corev1.PersistentVolumeClaim, set *appsv1.StatefulSet) (diag.Finding, bool) {
	deletedBy := func(cause string, command remedy.Command) (diag.Finding, bool) {
		return diag.Finding{
			Check: diag.VolumeClaims, Severity: diag.Failed,
			Message: fmt.Sprintf("%s deletes PersistentVolumeClaim %s with the signing state", cause, claim.Name), Advice: command.Advice(),
		}, true
	}
	retain := remedy.Kubectl(`patch persistentvolume %s -p '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'`, claim.Spec.VolumeName)
	annotate := func(annotation string) remedy.Command {
		return edit.Kubectl("PersistentVolumeClaim", claim, "annotate --overwrite persistentvolumeclaim %s %s", claim.Name, annotation)
	}
	if retentionPolicyDeletes(set, claim) {
		return deletedBy("deleting StatefulSet "+set.Name+", or scaling it down without Rollcall,",
			edit.Patch("StatefulSet", set, `{"spec":{"persistentVolumeClaimRetentionPolicy":{"whenDeleted":"Retain","whenScaled":"Retain"}}}`))
	}
	if owners := claim.OwnerReferences; len(owners) > 0 {
		return deletedBy("deleting "+owners[0].Kind+" "+owners[0].Name, retain)
	}
	if release := claim.Annotations["meta.helm.sh/release-name"]; release != "" && !keptByHelm(claim) {
		return deletedBy("helm uninstall "+release, retain)
	}
	const fluxPrune = "kustomize.toolkit.fluxcd.io/prune"
	if options := claim.Annotations[syncOptionsAnnotation]; claim.Annotations["argocd.argoproj.io/tracking-id"] != "" &&
		!strings.Contains(options, "Delete=false") && claim.Annotations[helmPolicy] != "keep" {
		return deletedBy("deleting the Argo CD application",
			annotate(syncOptionsAnnotation+"="+strings.TrimPrefix(options+",Delete=false,Prune=false", ",")))
	}
	prunable := claim.Annotations[fluxPrune] != "disabled" && claim.Labels[fluxPrune] != "disabled"
	if name := claim.Labels["kustomize.toolkit.fluxcd.io/name"]; name != "" && prunable {
		return deletedBy("pruning the Flux Kustomization "+name, annotate(fluxPrune+"=disabled"))
	}
	return diag.Finding{}, false
}

func retentionPolicyDeletes(set *appsv1.StatefulSet, claim *corev1.PersistentVolumeClaim) bool {
	if set == nil || set.Spec.PersistentVolumeClaimRetentionPolicy == nil {
		return false
	}
	const remove = appsv1.DeletePersistentVolumeClaimRetentionPolicyType
	policy := set.Spec.PersistentVolumeClaimRetentionPolicy
	return (policy.WhenDeleted == remove || policy.WhenScaled == remove) &&
		slices.ContainsFunc(set.Spec.VolumeClaimTemplates, func(t corev1.PersistentVolumeClaim) bool {
			return strings.HasPrefix(claim.Name, t.Name+"-"+set.Name+"-")
		})
}

const helmPolicy = "helm.sh/resource-policy"

// keptByHelm reports whether the chart itself sets helm.sh/resource-policy to keep. helm uninstall reads that
// annotation from the release's manifest, so an annotation added with kubectl has no effect.
func keptByHelm(claim *corev1.PersistentVolumeClaim) bool {
	writers := fieldmanager.Writers(claim.ManagedFields, "metadata", "annotations", helmPolicy)
	byChart := func(w fieldmanager.Writer) bool {
		return w.Kind == fieldmanager.KindManifest && !strings.HasPrefix(w.Name, "kubectl")
	}
	return claim.Annotations[helmPolicy] == "keep" && (len(writers) == 0 || slices.ContainsFunc(writers, byChart))
}
