package restart

import (
	"context"
	"errors"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file resets the restart back-off of a node that waits for its remote signer. CometBFT exits if no remote
// signer connects within seconds. The kubelet restarts the container immediately, then after 10 seconds, and then
// doubles the delay up to 5 minutes. Only a new pod resets the delay.

// restartsBeforeLongBackOff is the number of container restarts with a short delay. From the next restart on, replacing
// the pod is faster than waiting for the kubelet.
const restartsBeforeLongBackOff = 2

// ResetBackOff is called on each poll of the wait for a remote signer. If the node has exited for lack of that signer,
// and faces a long back-off, ResetBackOff adds the replacement of its pod to podActions, which the caller applies after
// the poll. Such a node does not vote, so the deletion needs no quorum check.
//
// If the pod cannot be replaced, warn receives the reason. The kubelet then still restarts the node, only later.
func (r *Runner) ResetBackOff(ctx context.Context, snapshot *census.Census, ordinal int, podActions *gate.PodActions, warn func(remedy.Advice)) {
	nodeState := snapshot.NodeStates.ByOrdinal[ordinal]
	if nodeState.Pod == nil {
		podActions.StartDelayedPodsOf = snapshot.NodeStates // the pod may be held back by podManagementPolicy OrderedReady; the caller then creates it
		return
	}
	// Leave the pod alone unless it is in a long back-off, does not respond to queries (Node is nil), and has exited
	// for lack of its signer.
	if !inLongBackOff(nodeState.Pod) || snapshot.Get(ordinal).Node != nil || !r.exitedWithoutSigner(ctx, nodeState.Pod) {
		return
	}
	podActions.Restart = func(ctx context.Context) error {
		err := r.checkPodReplaceable(ctx, snapshot.NodeStates, ordinal)
		if err == nil {
			r.session.Log.Info("replacing pod " + nodeState.Pod.Name + " to reset the kubelet's restart back-off")
			err = r.Stop(ctx, redialRequest(snapshot.NodeStates, ordinal, snapshot.TakenAt))
		}
		if errors.Is(err, workload.ErrChecksExpired) || fault.HasCode(err, fault.Refused) || fault.HasCode(err, fault.Config) {
			warn(remedy.New("pod %s stays in the kubelet's restart back-off: %s", nodeState.Pod.Name, step.ErrorAdvice(err)))
			return nil
		}
		return err
	}
}

// inLongBackOff reports whether the node's container waits for a delayed restart. It does not require the reason
// CrashLoopBackOff, which the kubelet may report late.
func inLongBackOff(pod *corev1.Pod) bool {
	return pod.DeletionTimestamp == nil && slices.ContainsFunc(pod.Status.ContainerStatuses, func(status corev1.ContainerStatus) bool {
		return status.Name == workload.NodeContainer(pod).Name && status.State.Running == nil && status.RestartCount >= restartsBeforeLongBackOff
	})
}

// exitedWithoutSigner reports whether the node exited because no remote signer connected. After any other exit the
// pod must stay, because a user needs its log.
func (r *Runner) exitedWithoutSigner(ctx context.Context, pod *corev1.Pod) bool {
	reportsMissingSigner := func(text string) bool {
		return nodelog.LastMessage(text, nodelog.SignerMissing).Kind != nodelog.Unrecognized
	}
	if exit := workload.LastExit(pod); exit != nil && reportsMissingSigner(exit.Message) {
		return true
	}
	log, err := workload.LogTail(ctx, r.session.Clients, pod)
	return err == nil && reportsMissingSigner(log)
}

// checkPodReplaceable returns an error unless the pod can be replaced by an identical pod, and the new pod would get no
// private key.
func (r *Runner) checkPodReplaceable(ctx context.Context, nodeStates *workload.NodeStates, ordinal int) error {
	if err := r.checkRedialPossible(ctx, nodeStates, ordinal); err != nil {
		return err
	}
	if err := workload.DryRunCreateBlockedPods(ctx, r.session.Clients, nodeStates); err != nil {
		return err
	}
	return r.session.Workload.DryRunRestart(ctx, nodeStates.ByOrdinal[ordinal].Pod)
}
