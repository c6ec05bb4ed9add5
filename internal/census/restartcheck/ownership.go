package restartcheck

import (
	"context"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// checkVolumeOwnership is one of the checks before a chain node's pod is restarted. It warns if fsGroup makes the
// kubelet change the owner of every data file before the node starts.
func (in *checkInput) checkVolumeOwnership(ctx context.Context) (diag.Finding, error) {
	pod, err := in.PodFromRevision(ctx, in.Ordinal, in.Revision)
	if err != nil {
		return diag.Finding{}, err
	}
	security := pod.Spec.SecurityContext
	if security == nil || security.FSGroup == nil {
		return diag.Finding{}, nil
	}
	if policy := security.FSGroupChangePolicy; policy != nil && *policy == corev1.FSGroupChangeOnRootMismatch {
		return diag.Finding{}, nil
	}
	return diag.Finding{
		Severity: diag.Warning,
		Message:  "fsGroup makes the kubelet change the owner of every file at each restart, which takes minutes on a large volume",
		Advice:   remedy.New("set securityContext.fsGroupChangePolicy: OnRootMismatch in the pod template, then run: %s", remedy.RollOutdated()),
	}, nil
}
