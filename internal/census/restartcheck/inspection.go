package restartcheck

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/inspector"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file decides what the deletion of a pod would erase if its spec does not show where the node keeps its data. The
// evidence comes from package inspector. The checks only read it, and package precondition starts the inspections.

// crashLoopPeriod is longer than the kubelet's longest pause between two starts of a container.
const crashLoopPeriod = 6 * time.Minute

// hasNothingToLose reports whether a pod's node has never run, or Kubernetes discards the pod in any case.
func hasNothingToLose(pod *corev1.Pod) bool {
	status := workload.NodeContainerStatus(pod)
	hasRun := status.State.Running != nil || status.State.Terminated != nil || status.LastTerminationState.Terminated != nil || status.RestartCount > 0
	return !hasRun || pod.DeletionTimestamp != nil || pod.Status.Phase == corev1.PodFailed || pod.Status.Phase == corev1.PodSucceeded
}

// InspectionKind returns the inspection that a pod needs in its present state.
func (c Checker) InspectionKind(pod *corev1.Pod) inspector.Kind {
	status := workload.NodeContainerStatus(pod)
	lastExit := status.LastTerminationState.Terminated
	if status.State.Running == nil || !status.Ready && lastExit != nil && c.Now.Sub(lastExit.FinishedAt.Time) < crashLoopPeriod {
		return inspector.Scratch
	}
	return inspector.Persistent
}

// MountsToInspect returns the mounts of a chain node's container that an inspection searches. The pod must have its whole spec.
func (c Checker) MountsToInspect(ordinal int, pod *corev1.Pod, kind inspector.Kind) []corev1.VolumeMount {
	return slices.DeleteFunc(slices.Clone(workload.NodeContainer(pod).VolumeMounts), func(mount corev1.VolumeMount) bool {
		writable, outlivesPod := classifyVolume(pod, c.NodeStates.ByOrdinal[ordinal].VolumeClaimNames, mount.Name)
		return !writable || mount.ReadOnly || outlivesPod != (kind == inspector.Persistent)
	})
}

// needsEvidence reports whether only an inspection can show that a pod with this storage has its data on a volume. An inspection
// knows only CometBFT's files.
func (c Checker) needsEvidence(running storage) bool {
	return running.persistence != persistent && adapters.UsesCometBFT(c.Network.Spec.Chain.Adapter)
}

// AnyNeedsInspection reports whether a node's pod does not show where it keeps its data, so that runs need permission to inspect it.
func (c Checker) AnyNeedsInspection(ctx context.Context) bool {
	return slices.ContainsFunc(c.NodeStates.ExpectedNodes(), func(ordinal int) bool {
		restart := Restart{Ordinal: ordinal, Revision: c.NodeStates.ByOrdinal[ordinal].PodRevision}
		if !c.appliesTo(restart) {
			return false
		}
		running, err := c.storageOfRevision(ctx, ordinal, restart.Revision)
		return err == nil && c.needsEvidence(running)
	})
}

// checkInspections checks that the deletion of the running pod erases nothing.
func (in *checkInput) checkInspections(running storage) diag.Finding {
	pod := in.nodeState.Pod
	if !in.needsEvidence(running) || hasNothingToLose(pod) || inspector.HistoryOf(pod, inspector.Persistent).Passed() {
		return diag.Finding{}
	}
	kind := in.InspectionKind(pod)
	history := inspector.HistoryOf(pod, kind)
	switch {
	case history.Passed(), kind == inspector.Scratch && !running.hasScratchVolume:
		return diag.Finding{}
	case history.Problem != "":
		refusal := diag.Finding{Severity: diag.Failed,
			Message: "the deletion of the pod would lose the chain data or the signing state: " + history.Problem,
			Advice:  PersistDataAdvice(in.Network, in.NodeStates.Layout.Name(in.Ordinal))}
		if history.IsDue(in.Now) {
			refusal.Reason = ReasonInspectionDue
		}
		return refusal
	}
	return diag.Finding{Severity: diag.Unknown, Reason: ReasonInspectionDue,
		Message: "the pod's spec does not show where the node keeps its data",
		Advice: remedy.New("a run inspects the volumes before it deletes the pod; if that is not permitted, run as a cluster administrator: %s",
			remedy.ApplyRBAC())}
}
