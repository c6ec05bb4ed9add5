package restartcheck

import (
	"context"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// volumeOwner warns if fsGroup makes the kubelet change the ownership of every data file before the node starts.
func (s *subject) volumeOwner(ctx context.Context) (Result, error) {
	pod, err := s.Template(ctx, s.Ordinal, s.Revision)
	if err != nil {
		return Result{}, err
	}
	security := pod.Spec.SecurityContext
	if security == nil || security.FSGroup == nil {
		return Result{}, nil
	}
	if policy := security.FSGroupChangePolicy; policy != nil && *policy == corev1.FSGroupChangeOnRootMismatch {
		return Result{}, nil
	}
	return Result{
		Verdict: Warning,
		Message: "fsGroup makes the kubelet change the owner of every file at each restart, which takes minutes on a large volume",
		Fix:     remedy.New("set securityContext.fsGroupChangePolicy: OnRootMismatch in the pod template, then run: %s", remedy.Roll()),
	}, nil
}
