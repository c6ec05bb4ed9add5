package restartcheck

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// replacement checks that the workload starts exactly one new pod, after the old pod has stopped.
func (s *subject) replacement(context.Context) (Result, error) {
	if obstacle := s.unit.Obstacle; obstacle != nil {
		return Result{Verdict: Refused, Message: obstacle.Err.Error(), Fix: obstacle.Advice}, nil //nolint:nilerr // an obstacle is the answer of the check
	}
	return Result{}, nil
}

// unguarded warns that Kubernetes restarts the pods of a validator's Deployment without Rollcall's quorum check.
func (s *subject) unguarded(ctx context.Context) (Result, error) {
	if s.Units.Order.Workload(s.Ordinal).Kind != roster.Deployment || roster.IsFollower(s.Ordinal) {
		return Result{}, nil
	}
	r := Result{
		Verdict: Warning, Message: "an edit of a Deployment's pod template, as by helm upgrade, restarts its pod without a quorum check",
		Fix: remedy.New("edit one validator at a time, and after each run: %s", remedy.Verify()),
	}
	exclusive, err := s.hasExclusiveClaim(ctx)
	if !exclusive {
		r.Message += "; after an eviction, its next pod may start before the old pod has stopped"
		r.Fix = remedy.New("give the claim the access mode ReadWriteOncePod; %s", r.Fix)
	}
	return r, err
}

// hasExclusiveClaim reports whether the scheduler keeps a second pod of the node pending.
func (s *subject) hasExclusiveClaim(ctx context.Context) (bool, error) {
	pod, err := s.Template(ctx, s.Ordinal, s.Revision)
	if err != nil {
		return false, err
	}
	c := s.Clients.In(s.unit.Cluster)
	for _, name := range workload.ReferencedNames(&pod.Spec, workload.KindClaim) {
		claim, err := c.Kube.CoreV1().PersistentVolumeClaims(c.Namespace).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return false, kube.Explain(err, "get", "persistentvolumeclaims", c.Namespace, name)
		}
		if slices.Contains(claim.Spec.AccessModes, corev1.ReadWriteOncePod) {
			return true, nil
		}
	}
	return false, nil
}
