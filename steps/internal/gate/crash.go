package gate

import (
	"cmp"
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// keepsCrashing returns an error, in the node's own words, for a pod that has been crashing for longer than
// patience. The kubelet's back-off grows to five minutes, and the remedy needs the lock.
func (p *Proof) keepsCrashing(ctx context.Context, pod *corev1.Pod, patience time.Duration) error {
	if pod == nil || pod.DeletionTimestamp != nil || exits(pod) == 0 {
		return nil
	}
	since := cmp.Or(p.crashed[pod.UID], time.Now())
	if p.crashed[pod.UID] = since; time.Since(since) < patience || !inCrashLoop(pod) {
		return nil
	}
	if exit := workload.LastExit(pod); exit != nil && (exit.ExitCode == ExitSettings || fault.Code(exit.ExitCode) == fault.Transient) {
		return nil // rollcall-node starts with the previous settings, or once its peers respond
	}
	cause := workload.ExplainExit(ctx, p.session.Clients, pod)
	if nodelog.DoubleSignPanic(cause) || nodelog.Last(cause, nodelog.SignerMissing).Kind != nodelog.None { // these pass with new blocks, or with the signer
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

// checkCrashes ends the proof of a restart whose pod keeps crashing. A rollback gets no further
// patience, because its trial has used that up.
func (p *prover) checkCrashes(ctx context.Context, u *workload.Units) error {
	for _, o := range p.left {
		t, patience := p.Pending(o), p.Patience.TroubleAfter
		if !RestartsOnly(t) || Untouched(u.Each[o], t) || p.blind {
			continue
		}
		if t.Kind == v1alpha1.TransitionRollback {
			patience = 0
		}
		if err := p.keepsCrashing(ctx, u.Each[o].Pod, patience); err != nil {
			return err
		}
	}
	return nil
}
