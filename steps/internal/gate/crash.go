package gate

import (
	"cmp"
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// This file detects a restarted chain node that keeps crashing, so that an operation can fail before its timeout. A
// Verifier watches the new pods after a restart.

// CheckCrashLoop returns an error with the node's exit message if a pod has been crashing for longer than timeout.
// Waiting longer is of little use, because the kubelet's back-off grows to five minutes. Failing early also releases
// the network's lock, which the user needs in order to deploy a fix.
func (vf *Verifier) CheckCrashLoop(ctx context.Context, pod *corev1.Pod, timeout time.Duration) error {
	if pod == nil || pod.DeletionTimestamp != nil || ExitCount(pod) == 0 {
		return nil
	}
	firstCrash := cmp.Or(vf.firstCrashSeen[pod.UID], time.Now())
	vf.firstCrashSeen[pod.UID] = firstCrash
	if time.Since(firstCrash) < timeout || !inCrashLoop(pod) {
		return nil
	}
	if exit := workload.LastExit(pod); exit != nil && (exit.ExitCode == nodeapi.ExitCodeBadSettings || fault.Code(exit.ExitCode) == fault.Transient) {
		return nil // Rollcall's wrapper of the chain binary recovers by itself: it restores the previous settings, or retries its peers
	}
	cause := workload.ExplainExit(ctx, vf.session.Clients, pod)
	if nodelog.HasDoubleSignPanic(cause) || nodelog.LastMessage(cause, nodelog.SignerMissing).Kind != nodelog.Unrecognized {
		// These two crashes end by themselves, so the timeout starts again. CometBFT's double-sign check passes once
		// the chain has enough new blocks, and a node that lacks its remote signer starts once the signer connects.
		vf.firstCrashSeen[pod.UID] = time.Now()
		return nil
	}
	return fault.New(fault.TimedOut, "pod %s keeps crashing: %s", pod.Name, cause)
}

// inCrashLoop reports whether the chain node's container or an init container has failed again after a restart. It
// ignores sidecars, which may crash until a slow node has started. It does not rely on CrashLoopBackOff, which the
// kubelet may report late.
func inCrashLoop(pod *corev1.Pod) bool {
	failedAgain := func(c corev1.ContainerStatus) bool { return c.RestartCount > 0 && c.State.Running == nil && !c.Ready }
	nodeStatus := workload.NodeContainerStatus(pod)
	return failedAgain(nodeStatus) || nodeStatus.State.Running == nil && slices.ContainsFunc(pod.Status.InitContainerStatuses, failedAgain)
}

// ExitCount counts how often the containers of a pod have exited, excluding init containers that have completed.
func ExitCount(pod *corev1.Pod) int32 {
	count := workload.RestartCount(pod)
	for _, c := range pod.Status.ContainerStatuses {
		if c.State.Terminated != nil || c.State.Waiting != nil && c.LastTerminationState.Terminated != nil {
			count++
		}
	}
	return count
}
