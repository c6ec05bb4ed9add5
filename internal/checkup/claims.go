package checkup

import (
	"context"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// VolumeClaims checks that the data in the validators' PersistentVolumeClaims would survive an uninstall. It includes the pods of retired
// validators, which need their priv_validator_state.json if they rejoin.
func VolumeClaims(ctx context.Context, s Snapshot) (found []diag.Finding) {
	unknown := func(format string, args ...any) []diag.Finding {
		return append(found, diag.New(diag.VolumeClaims, diag.Unknown, format, args...))
	}
	sets, err := s.statefulSets(ctx)
	if err != nil {
		return unknown("cannot list StatefulSets: %v", err)
	}
	layout, pods, claimCount := s.NodeStates.Layout, s.NodeStates.Pods(), 0
	for _, ordinal := range roster.WithoutFollowers(slices.Sorted(maps.Keys(pods))) {
		core := s.Clients.ForCluster(layout.Cluster(ordinal)).Kube.CoreV1()
		for _, name := range workload.ReferencedNames(&pods[ordinal].Spec, workload.KindClaim) {
			claim, err := core.PersistentVolumeClaims(s.Network.Namespace).Get(ctx, name, metav1.GetOptions{})
			if err != nil {
				return unknown("cannot read PersistentVolumeClaim %s: %v", name, err)
			}
			claimCount++
			// All claims of one StatefulSet can share their advice.
			risk, atRisk := s.deletionRisk(ctx, layout.Cluster(ordinal), claim, sets[layout.StatefulSetName(ordinal)])
			if atRisk && !slices.ContainsFunc(found, func(f diag.Finding) bool { return f.Advice == risk.Advice }) {
				found = append(found, risk)
			}
		}
	}
	switch {
	case len(found) > 0, len(pods) == 0:
		return found
	case claimCount == 0:
		return only(diag.New(diag.VolumeClaims, diag.Absent, "no validator has a PersistentVolumeClaim, so a new pod may lack the signing state"))
	}
	return only(diag.New(diag.VolumeClaims, diag.OK, "the data of %d claims outlives an uninstall of the validators", claimCount))
}

func (s Snapshot) deletionRisk(
	ctx context.Context, cluster string, claim *corev1.PersistentVolumeClaim, set *appsv1.StatefulSet,
) (_ diag.Finding, atRisk bool) {
	risk, found := hazard.FindVolumeDeletionRisk(claim, set)
	if !found || claim.Spec.VolumeName == "" { // an unbound claim has no data
		return diag.Finding{}, false
	}
	risk.Advice = risk.Advice.InCluster(cluster)
	volume, err := s.Clients.ForCluster(cluster).Kube.CoreV1().PersistentVolumes().Get(ctx, claim.Spec.VolumeName, metav1.GetOptions{})
	if apierrors.IsForbidden(err) {
		risk.Severity = diag.Unknown
		risk.Message += ", unless its volume is retained; you do not have permission to read the volume"
	}
	return risk, err != nil || volume.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain
}
