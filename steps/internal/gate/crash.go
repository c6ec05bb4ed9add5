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
)

// KeepsCrashing returns an error with the node's exit message if a pod has been crashing for longer than timeout.
// Failing early releases the network's lock, which the fix needs; the kubelet's back-off grows to five minutes.
func (p *Proof) KeepsCrashing(ctx context.Context, pod *corev1.Pod, timeout time.Duration) error {
	if pod == nil || pod.DeletionTimestamp != nil || Exits(pod) == 0 {
		return nil
	}
	since := cmp.Or(p.crashed[pod.UID], time.Now())
	p.crashed[pod.UID] = since
	if time.Since(since) < timeout || !inCrashLoop(pod) {
		return nil
	}
	if exit := workload.LastExit(pod); exit != nil && (exit.ExitCode == ExitSettings || fault.Code(exit.ExitCode) == fault.Transient) {
		return nil // rollcall-node starts with the previous settings, or once its peers respond
	}
	cause := workload.ExplainExit(ctx, p.session.Clients, pod)
	if nodelog.DoubleSignPanic(cause) || nodelog.Last(cause, nodelog.SignerMissing).Kind != nodelog.None {
		// These crashes stop once the chain has new blocks, or the remote signer connects.
		p.crashed[pod.UID] = time.Now()
		return nil
	}
	return fault.New(fault.TimedOut, "pod %s keeps crashing: %s", pod.Name, cause)
}

// inCrashLoop reports whether the node's container or an init container has failed again after a restart.
// A sidecar may crash until a slow node has started. The kubelet may report CrashLoopBackOff late.
func inCrashLoop(p *corev1.Pod) bool {
	failedAgain := func(c corev1.ContainerStatus) bool { return c.RestartCount > 0 && c.State.Running == nil && !c.Ready }
	own := workload.NodeStatus(p)
	return failedAgain(own) || own.State.Running == nil && slices.ContainsFunc(p.Status.InitContainerStatuses, failedAgain)
}

// Exits counts how often the containers of a pod have exited, excluding init containers that have completed.
func Exits(p *corev1.Pod) int32 {
	n := workload.RestartCount(p)
	for _, c := range p.Status.ContainerStatuses {
		if c.State.Terminated != nil || c.State.Waiting != nil && c.LastTerminationState.Terminated != nil {
			n++
		}
	}
	return n
}
