package resync

import (
	"context"
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// This file covers the second half of a resync, the replacement of a validator's chain data, for a pod without the
// wrapper rollcall-node. A first Job has installed the new data and kept the previous data on the volume. The chain
// node now starts on the new data. If that works, a follow-up Job deletes the previous data; otherwise a follow-up Job
// restores it. The status records that choice in the resync's field Conclusion. The pod stops again for the follow-up
// Job, because some volumes can be mounted by only one pod at a time.

// confirmBlocks is the number of blocks that a node must store before its new data counts as working. The header of the
// second block confirms the app hash that the node has computed for the first.
const confirmBlocks = 2

// errNoPeers ends the wait for a node that has no peers, so that the node is restarted and dials them again. The lack
// of peers says nothing about the new data, so it does not cause a return to the previous data. See
// restart.Runner.Reconnect.
var errNoPeers = errors.New("the node has no peers")

// catchUp starts the node on the new data. Once that data works, it deletes the previous data, unless the user has
// asked to keep it.
func (r *jobReplacer) catchUp(ctx context.Context) error {
	if r.PendingTransition(r.ordinal).Resync.Conclusion == "" {
		newDataWorks, err := r.startAndSync(ctx)
		request := r.PendingTransition(r.ordinal).Resync
		if err != nil || !request.Revertible || request.KeepOld {
			return err
		}
		if obstacle := r.checkSafeToDiscard(ctx, newDataWorks); obstacle != nil {
			r.warnOfKeptData(ctx, obstacle)
			return nil
		}
		if err := r.recordConclusion(ctx, r.ordinal, nodeapi.DeletePreviousData); err != nil {
			return err
		}
	}
	if _, err := r.runFollowUpJob(ctx, "the deletion of the previous chain data of "); !isFinal(ctx, err) {
		return err
	} else if err != nil {
		r.warnOfKeptData(ctx, err)
	}
	err := r.EditTransitions(ctx, roster.Ordinals{r.ordinal},
		func(pending *v1alpha1.Transition) { pending.Resync.Revertible, pending.Resync.Conclusion = false, "" })
	if err == nil {
		err = r.unmarkRunningPod(ctx)
	}
	if err == nil {
		_, err = r.startAndSync(ctx)
	}
	return err
}

// unmarkRunningPod handles a pod that was marked for replacement, but was not stopped after all. It clears that pod's
// UID in the status, so that the running pod counts as the new pod.
func (r *jobReplacer) unmarkRunningPod(ctx context.Context) error {
	workloads, err := r.ListNodeStates(ctx)
	if err != nil || !gate.OldPodStillExists(workloads.ByOrdinal[r.ordinal], r.PendingTransition(r.ordinal)) {
		return err
	}
	return r.EditTransitions(ctx, roster.Ordinals{r.ordinal}, func(pending *v1alpha1.Transition) { pending.Pod = "" })
}

// startAndSync starts the pod and waits until its node has synced. newDataWorks is true if the node has also executed
// new blocks, which is impossible on a halted chain.
func (r *jobReplacer) startAndSync(ctx context.Context) (newDataWorks bool, err error) {
	if err := r.removeRequest(ctx); err != nil {
		return false, err
	}
	ordinals, revertible := roster.Ordinals{r.ordinal}, r.PendingTransition(r.ordinal).Resync.Revertible
	for redials := 0; ; redials++ {
		var initialHeight int64
		lastConnectedAt := time.Now()
		err := r.awaitSync(ctx, r.ordinal, func(ctx context.Context, pod *corev1.Pod, result *progress) error {
			if err := r.checkSameKubernetesNode(pod); err != nil {
				return err
			}
			node, responds := r.NodeStatuses(ctx, nil, ordinals)[r.ordinal]
			if initialHeight == 0 {
				initialHeight = node.Height
			}
			newDataWorks = initialHeight > 0 && node.Height >= initialHeight+confirmBlocks
			result.canRevert = revertible
			if result.Done && revertible && !newDataWorks && !r.LastCensus.IsHalted() {
				result.Done, result.WaitingFor = false, "its node to execute new blocks"
			}
			if !responds || node.Peers > 0 || result.Done {
				lastConnectedAt = time.Now()
			} else if time.Since(lastConnectedAt) > restart.DNSCacheTime && redials < restart.MaxRedials {
				result.Failure = errNoPeers
			}
			return nil
		})
		if !errors.Is(err, errNoPeers) {
			return newDataWorks, err
		}
		r.session.Log.Warn("restarting " + r.session.Layout.Name(r.ordinal) + ", which has no peers")
		// With an empty conclusion, recordConclusion decides nothing about the data. It only marks the current pod for
		// replacement.
		if err := r.recordConclusion(ctx, r.ordinal, ""); err != nil {
			return false, err
		}
		if err := r.replacePod(ctx, r.ordinal); err != nil {
			return false, err
		}
	}
}

// checkSameKubernetesNode returns an error if the pod uses a hostPath volume, and has started on another Kubernetes
// node than the node that has the new data.
func (r *jobReplacer) checkSameKubernetesNode(pod *corev1.Pod) error {
	dataNode := r.PendingTransition(r.ordinal).Resync.KubernetesNode
	if dataNode == "" || pod == nil {
		return nil
	}
	if pod.Spec.NodeName == "" || pod.Spec.NodeName == dataNode {
		return nil
	}
	return fault.New(fault.Refused, "pod %s runs on Kubernetes node %s, but its hostPath with the chain data and the signing state is on %s",
		pod.Name, pod.Spec.NodeName, dataNode).
		WithAdvice("add a nodeSelector for %s to the pod template, then run: %s",
			dataNode, remedy.Roll(r.session.Layout.Name(r.ordinal)).WithParameter(operation.ParamNoRollback, true))
}

// checkSafeToDiscard returns an error if the pod must not stop again for the deletion of the previous data.
func (r *jobReplacer) checkSafeToDiscard(ctx context.Context, newDataWorks bool) error {
	if !newDataWorks {
		return errors.New("no new block has proven the new data")
	}
	observed, err := r.TakeCensus(ctx, r.ordinal)
	if err != nil || observed.BlockInterval <= 0 {
		return errors.Join(errors.New("the chain's pace is unknown"), err)
	}
	// The new data may have ended a halt, and the stop was only allowed because the node did not vote.
	if !r.IsChainPauseAccepted(r.ordinal) && !observed.LatestCommitHasQuorumWithout(observed.Get(r.ordinal).Identity.Address) {
		return errors.New("another restart could halt the chain")
	}
	const restartsNeeded = 3 // one restart's time for the pod, one for the Job, and one as a margin
	// Ask the chain how many blocks the validator can still miss. The status might have recorded that limit as
	// JailHeight when the resync began, but it has not if the validator was not signing then.
	blocksLeft, err := gate.JailBudget(ctx, r.session, observed, observed.Get(r.ordinal))
	if err != nil || (blocksLeft >= 0 && blocksLeft < restartsNeeded*r.RestartBlocks(observed)) {
		return errors.New("another restart could get the validator jailed")
	}
	return nil
}

// warnOfKeptData reports previous data that the resync has not deleted.
func (r *jobReplacer) warnOfKeptData(ctx context.Context, cause error) {
	text := remedy.New("the previous chain data of %s remains in the directory old-data below %s: %s; delete that directory to free its space",
		r.session.Layout.DisplayName(r.ordinal), r.PendingTransition(r.ordinal).Resync.Home, step.ErrorAdvice(cause))
	r.session.Warn(text)
	r.session.RecordEvent(ctx, network.EventWarning, v1alpha1.EventPreviousDataKept, text.String())
}

// restorePreviousData runs the follow-up Job that restores the previous data, and returns its report.
func (r *jobReplacer) restorePreviousData(ctx context.Context) (*nodeapi.ResyncStatus, error) {
	switch report, err := r.runFollowUpJob(ctx, "the previous chain data of "); {
	case report != nil && (report.Phase == nodeapi.ResyncFailed || report.Phase == nodeapi.Replaced):
		return report, nil
	case err != nil:
		return nil, err
	}
	return nil, fault.New(fault.TimedOut, "the log of Job %s has no result", r.jobName())
}

// runFollowUpJob stops the pod and the first Job, and runs the Job that restores or deletes the previous data. In
// messages, the wait is described as waitPrefix followed by the validator's name.
func (r *jobReplacer) runFollowUpJob(ctx context.Context, waitPrefix string) (*nodeapi.ResyncStatus, error) {
	err := r.deleteJobs(ctx, "")
	if err == nil {
		err = r.stopPod(ctx)
	}
	if err == nil {
		err = r.createJob(ctx, *r.PendingTransition(r.ordinal).Resync, r.jobRequest())
	}
	if err != nil {
		return nil, err
	}
	return r.awaitJob(ctx, waitPrefix)
}
