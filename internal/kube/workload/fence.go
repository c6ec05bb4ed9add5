package workload

import (
	"context"
	"slices"
	"time"

	"github.com/sethvargo/go-retry"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// KeyMovedGate is the scheduling gate that keeps a StatefulSet's pod from starting after its consensus key has moved
// elsewhere. A deployment tool may restore the replicas and the Secret. It keeps the gate, because client-side and
// server-side apply both merge that list by name. At zero replicas the template becomes the current revision, so the
// gate also applies below a partition.
const KeyMovedGate = "rollcall.dev/key-moved"

// HasFence reports whether a StatefulSet's pod template has KeyMovedGate.
func HasFence(s *appsv1.StatefulSet) bool {
	return slices.Contains(s.Spec.Template.Spec.SchedulingGates, corev1.PodSchedulingGate{Name: KeyMovedGate})
}

// Stop scales a StatefulSet to zero.
func Stop(ctx context.Context, clients *kube.Clients, name string, c Change) error {
	_, err := (&statefulSet{clients, name}).scale(ctx, c, func(*appsv1.StatefulSet) int { return 0 })
	return err
}

// Fence scales a StatefulSet to zero, and adds KeyMovedGate. If admission rejects the pod template, Fence
// returns that error, but the StatefulSet is stopped.
func Fence(ctx context.Context, clients *kube.Clients, name string, c Change) error {
	if err := Stop(ctx, clients, name, c); err != nil {
		return err
	}
	_, err := (&statefulSet{clients, name}).change(ctx, "fence", c, func(s *appsv1.StatefulSet) (map[string]any, map[string]string) {
		if HasFence(s) {
			return nil, nil
		}
		return stoppedWithGate(map[string]string{"name": KeyMovedGate})
	})
	return err
}

// Unfence removes KeyMovedGate, and reports whether the StatefulSet had it. Such a StatefulSet is left
// without a pod, so that the next pod gets the revision without the gate.
func Unfence(ctx context.Context, clients *kube.Clients, name string, c Change) (removed bool, err error) {
	w := &statefulSet{clients, name}
	s, err := w.change(ctx, "unfence", c, func(s *appsv1.StatefulSet) (map[string]any, map[string]string) {
		if !HasFence(s) {
			return nil, nil
		}
		return stoppedWithGate(map[string]string{"name": KeyMovedGate, "$patch": "delete"})
	})
	if err != nil || s == nil {
		return false, err
	}
	backoff := retry.WithMaxDuration(terminationSlack, retry.NewConstant(200*time.Millisecond))
	return true, retry.Do(ctx, backoff, func(ctx context.Context) error {
		s, err := w.Get(ctx)
		if err != nil || observed(s) && s.Status.Replicas == 0 {
			return err
		}
		return retry.RetryableError(fault.New(fault.TimedOut, "StatefulSet %s still has a pod after the removal of its scheduling gate", name).
			Hint("keep it at zero replicas until the pod is gone, and %s", remedy.CommandAgain))
	})
}

func stoppedWithGate(gate map[string]string) (spec map[string]any, annotations map[string]string) {
	template := map[string]any{"spec": map[string]any{"schedulingGates": []any{gate}}}
	return map[string]any{"replicas": 0, "template": template}, map[string]string{OrderAnnotation: "0"}
}
