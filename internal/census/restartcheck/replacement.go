package restartcheck

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file has two checks of how a workload replaces a chain node's pod. If the old and the new pod of a validator
// run at the same time, the validator could double-sign.

// checkPodReplacement checks that the workload starts exactly one new pod, after the old pod has stopped.
func (in *checkInput) checkPodReplacement(context.Context) (diag.Finding, error) {
	if blocker := in.nodeState.RestartBlocker; blocker != nil {
		return diag.Finding{Severity: diag.Failed, Message: blocker.Err.Error(), Advice: blocker.Advice}, nil //nolint:nilerr // it is the result, not a failure to check
	}
	return diag.Finding{}, nil
}

// checkUnguardedRestarts warns if a validator's Deployment could run two pods at once.
func (in *checkInput) checkUnguardedRestarts(ctx context.Context) (diag.Finding, error) {
	if in.NodeStates.Layout.Workload(in.Ordinal).Kind != roster.Deployment || roster.IsFollower(in.Ordinal) {
		return diag.Finding{}, nil
	}
	if exclusive, err := in.hasExclusiveClaim(ctx); exclusive || err != nil {
		return diag.Finding{}, err
	}
	return diag.Finding{
		Severity: diag.Warning, Message: "after an eviction or a deletion, a Deployment's next pod may start before the old pod has stopped",
		Advice: remedy.Text("give the claim the access mode ReadWriteOncePod"),
	}, nil
}

// hasExclusiveClaim reports whether the pod uses a ReadWriteOncePod claim. The scheduler then keeps a second pod of
// the chain node pending until the first pod is gone.
func (in *checkInput) hasExclusiveClaim(ctx context.Context) (bool, error) {
	pod, err := in.PodFromRevision(ctx, in.Ordinal, in.Revision)
	if err != nil {
		return false, err
	}
	clients := in.Clients.ForCluster(in.nodeState.Cluster)
	for _, name := range workload.ReferencedNames(&pod.Spec, workload.KindClaim) {
		claim, err := clients.Kube.CoreV1().PersistentVolumeClaims(clients.Namespace).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return false, kube.WrapAPIError(err, "get", "persistentvolumeclaims", clients.Namespace, name)
		}
		if slices.Contains(claim.Spec.AccessModes, corev1.ReadWriteOncePod) {
			return true, nil
		}
	}
	return false, nil
}
