package workload

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/sethvargo/go-retry"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/backoff"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// When a validator's consensus key moves to another signer, the old pod must never start again, or the key would
// double-sign. This file fences the old StatefulSet, which means scaling it to zero and adding a scheduling gate to its
// pod template.

// KeyMovedGate is the scheduling gate that keeps a StatefulSet's pod from starting after its consensus key has moved.
//
// Scaling to zero is not enough, because Helm or a GitOps tool may restore the replicas and the Secret. Such a tool
// keeps the gate, because client-side and server-side apply both merge the list of gates by name.
//
// A rollout partition does not bypass the gate. A pod below the partition is created from status.currentRevision, which
// is normally an older template. But the gate is added at zero replicas, where the controller immediately makes the new
// template the current revision.
const KeyMovedGate = "rollcall.dev/key-moved"

// HasKeyMovedGate reports whether a StatefulSet's pod template has KeyMovedGate.
func HasKeyMovedGate(set *appsv1.StatefulSet) bool {
	return slices.Contains(set.Spec.Template.Spec.SchedulingGates, corev1.PodSchedulingGate{Name: KeyMovedGate})
}

// Stop scales a StatefulSet to zero.
func Stop(ctx context.Context, clients *kube.Clients, name string, auth WriteAuth) error {
	_, err := (&statefulSet{clients, name}).scale(ctx, auth, func(*appsv1.StatefulSet) int { return 0 })
	return err
}

// Fence scales a StatefulSet to zero, and adds KeyMovedGate. If admission rejects the pod template, Fence
// returns that error, but the StatefulSet is stopped.
func Fence(ctx context.Context, clients *kube.Clients, name string, auth WriteAuth) error {
	if err := Stop(ctx, clients, name, auth); err != nil {
		return err
	}
	_, err := (&statefulSet{clients, name}).change(ctx, "fence", auth, func(set *appsv1.StatefulSet) (map[string]any, map[string]string) {
		if HasKeyMovedGate(set) {
			return nil, nil
		}
		return scaleToZeroAndGatePatch(map[string]string{"name": KeyMovedGate})
	})
	return err
}

// DryRunFence returns the error with which Fence would fail.
func DryRunFence(ctx context.Context, clients *kube.Clients, set *appsv1.StatefulSet) error {
	if owner := controllerOf(set); owner != "" {
		return OperatorOwnedError(set.Name, owner)
	}
	spec, _ := scaleToZeroAndGatePatch(map[string]string{"name": KeyMovedGate})
	patch, err := json.Marshal(map[string]any{"spec": spec})
	if err != nil {
		return err
	}
	return (&statefulSet{clients, set.Name}).object().dryRunPatch(ctx, patch)
}

// Unfence removes KeyMovedGate, and reports whether the StatefulSet had it. In that case it also scales the StatefulSet
// to zero and waits until no pod is left, so that the next pod gets the revision without the gate.
func Unfence(ctx context.Context, clients *kube.Clients, name string, auth WriteAuth) (removed bool, err error) {
	w := &statefulSet{clients, name}
	set, err := w.change(ctx, "unfence", auth, func(set *appsv1.StatefulSet) (map[string]any, map[string]string) {
		if !HasKeyMovedGate(set) {
			return nil, nil
		}
		return scaleToZeroAndGatePatch(map[string]string{"name": KeyMovedGate, "$patch": "delete"})
	})
	if err != nil || set == nil {
		return false, err
	}
	waits := backoff.Within(terminationSlack, retry.NewConstant(200*time.Millisecond))
	return true, backoff.Retry(ctx, waits, func(ctx context.Context) error {
		set, err := w.Get(ctx)
		if err != nil || isStatusCurrent(set) && set.Status.Replicas == 0 {
			return err
		}
		return retry.RetryableError(fault.New(fault.TimedOut, "StatefulSet %s still has a pod after the removal of its scheduling gate", name).
			WithAdvice("keep it at zero replicas until the pod is gone, and %s", remedy.RunCommandAgain))
	})
}

// scaleToZeroAndGatePatch returns a patch that scales a StatefulSet to zero, and merges gate into its scheduling gates.
func scaleToZeroAndGatePatch(gate map[string]string) (spec map[string]any, annotations map[string]string) {
	template := map[string]any{"spec": map[string]any{"schedulingGates": []any{gate}}}
	return map[string]any{"replicas": 0, "template": template}, map[string]string{LastReplicasAnnotation: "0"}
}
