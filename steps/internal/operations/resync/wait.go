package resync

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// This file contains the waits of a resync, the replacement of a validator's chain data, and decides when they end. The
// data is replaced by the wrapper rollcall-node in the pod, or by a Job; both log reports on their progress. A pod has
// an "accidental revision" if it was recreated from a pod template that was edited during the resync.

// errorFromReport returns the error for a request that rollcall-node or the Job has refused.
func errorFromReport(report *nodeapi.ResyncStatus) error {
	if report.DataLost {
		return fault.New(fault.Refused, "the previous chain data is already deleted: %s", report.Detail)
	}
	return dataIntactError{fault.New(fault.Refused, "%s", report.Detail)}
}

// progress is the result of one poll of a resync.
type progress struct {
	step.PollResult
	fingerprint string                // an opaque value that changes whenever the work advances
	report      *nodeapi.ResyncStatus // the last report on the request, if any
	// unresponsive is true while the node is expected to start, but has not opened its RPC port.
	unresponsive bool
	// canRevert is true while the previous data can still be restored.
	canRevert bool
	// volumeUnchanged is true if the volume has not changed, so that nothing has to be restored.
	volumeUnchanged bool
}

// progressFromReport returns the progress that the last report on a request shows.
func progressFromReport(requestID string, report *nodeapi.ResyncStatus) progress {
	switch {
	case report == nil || report.ID != requestID:
		return progress{PollResult: step.Waiting("the first report on the request")}
	case report.Phase == nodeapi.ResyncFailed:
		return progress{PollResult: step.Failed(errorFromReport(report)), report: report}
	}
	beforeInstall := report.Phase == nodeapi.WaitingForSnapshot || report.Phase == nodeapi.Downloading
	return progress{
		PollResult:  step.DoneIf(report.Phase == nodeapi.Verifying || report.Phase == nodeapi.Replaced, report.Detail),
		report:      report,
		fingerprint: fmt.Sprint(report.Phase, report.Detail, report.DownloadedBytes),
		canRevert:   report.CanRollBack || (!report.DataLost && beforeInstall),
	}
}

// abortError wraps the cause of a failed wait, so that the resync ends with the previous data if that is possible.
func (p progress) abortError(cause error) error {
	switch {
	case p.volumeUnchanged:
		return dataIntactError{cause}
	case p.canRevert && !guardswitch.DisabledByTest("resync-revert"):
		return needsRevertError{cause}
	}
	return cause
}

// maxResyncDuration bounds a wait that keeps making progress, and equals the deadline of a whole run. The time without
// progress has a much shorter limit, StartTimeout.
const maxResyncDuration = 24 * time.Hour

// pollUntilDone polls a validator's resync for as long as it makes progress, and returns the last report. If the chain
// cannot be observed, poll is called with a nil census.
func (rs *resyncer) pollUntilDone(
	ctx context.Context, ordinal int, description string, poll func(context.Context, workload.NodeState, *census.Census) (progress, error),
) (*nodeapi.ResyncStatus, error) {
	podMonitor, lastProgressAt, ordinals := gate.NewVerifier(rs.session, rs.Timeouts), time.Now(), roster.Ordinals{ordinal}
	startupMonitor := rs.NewStartTracker(podMonitor)
	var result progress
	var lastFingerprint string
	err := rs.WaitWithActions(ctx, description, step.WaitLimit{MinDuration: maxResyncDuration}, rs.Timeouts.ReadyPoll,
		func(ctx context.Context, blockMonitor *step.BlockMonitor, podActions *gate.PodActions) (step.PollResult, error) {
			workloads, err := rs.session.Workload.List(ctx)
			// Give up if the cluster stays unreachable. The user might have to replace its validators, and that
			// operation needs the network's lock, which this run holds.
			if errors.Is(err, workload.ErrClusterUnreadable) && time.Since(lastProgressAt) > rs.StartTimeout() {
				return step.Failed(err), nil
			}
			if err != nil {
				return step.PollResult{}, err
			}
			// After this poll, start any pods that the StatefulSet controller holds back because an earlier pod is not
			// ready.
			podActions.StartDelayedPodsOf = workloads
			observed, _ := rs.TakeCensus(ctx, ordinal) // the data can be replaced without observing the chain
			current := workloads.ByOrdinal[ordinal]
			if result, err = poll(ctx, current, observed); err != nil {
				return step.PollResult{}, err
			}
			stuckErr := podMonitor.CheckPods(ctx, workloads, ordinals)
			if podMonitor.IsStartProgressing(ordinals) || (result.unresponsive && startupMonitor.ObserveProgress(workloads, nil, ordinals)) {
				lastProgressAt = time.Now()
			}
			if phase := podMonitor.StartPhase(ordinal); phase != "" && result.report == nil {
				result.WaitingFor += "; " + phase
			}
			// While the pod has a problem, a changed fingerprint is not progress: a crash-looping node seems to advance
			// after each restart.
			if problem := podMonitor.PodProblem(ordinal); problem != "" {
				result.WaitingFor = problem
			} else if result.fingerprint != lastFingerprint {
				lastFingerprint, lastProgressAt = result.fingerprint, time.Now()
			}
			if stuckErr == nil && time.Since(lastProgressAt) > rs.StartTimeout() {
				stuckErr = result.abortError(fault.New(fault.TimedOut, "no progress for %s", rs.StartTimeout()).Because("%s", result.WaitingFor))
			}
			if !result.EndsWait() {
				result.Failure = rs.reasonToStopWaiting(ctx, observed, blockMonitor, ordinal, current, result, stuckErr)
			}
			if observed != nil {
				result.WaitingFor += gate.JailCountdownSuffix(rs.PendingTransition(ordinal), observed.Height)
			}
			return result.PollResult, nil
		})
	if !errors.Is(err, restart.ErrAccidentalRevision) {
		return result.report, err
	}
	// The pod has an accidental revision. Replace it with a pod of the planned revision, and wait again.
	if err := rs.RestoreRevision(ctx, ordinal); err != nil {
		return nil, err
	}
	return rs.pollUntilDone(ctx, ordinal, description, poll)
}

// reasonToStopWaiting returns the error that ends the wait for an unfinished resync, or nil to keep waiting. If there
// is no more urgent cause, it returns stuckErr, which may be nil.
func (rs *resyncer) reasonToStopWaiting(
	ctx context.Context, observed *census.Census, blockMonitor *step.BlockMonitor, ordinal int, current workload.NodeState, result progress, stuckErr error,
) error {
	switch pending, unreachableErr := rs.PendingTransition(ordinal), restartcheck.CheckDeletionCanFinish(current.Pod, rs.session.Now()); {
	case rs.HasAccidentalRevision(ordinal, current):
		return restart.ErrAccidentalRevision
	case unreachableErr != nil:
		return fault.New(fault.TimedOut, "%w: %w", restart.ErrInconclusive, unreachableErr)
	case rs.IsUpgradeWaiting(ctx, blockMonitor):
		return fault.New(fault.TimedOut, "%w: the chain is halted, and an upgrade is pending", restart.ErrInconclusive).
			WithAdvice("find the cause with: %s", remedy.Doctor())
	case result.canRevert && observed != nil && rs.mustRevertNow(observed, observed.Get(ordinal), pending) && !guardswitch.DisabledByTest("resync-deadline"):
		return result.abortError(fault.New(fault.TimedOut, "the new data was not ready in time%s: %s",
			gate.JailCountdownSuffix(pending, observed.Height), result.WaitingFor).
			WithAdvice("use a faster source or a newer snapshot, or replace the validator: %s", remedy.Replace(rs.session.Layout.Name(ordinal))))
	}
	return stuckErr
}

// mustRevertNow reports whether the previous data must be restored now, so that the validator is not jailed. Restoring
// it takes a restart, possibly a Job, and the time to catch up from the previous data.
func (rs *resyncer) mustRevertNow(observed *census.Census, validator *census.Validator, pending *v1alpha1.Transition) bool {
	if pending.JailHeight == 0 || validator == nil {
		return false
	}
	if observed.BlockInterval <= 0 || !observed.IsMissingBlocks(validator.Identity.Address) {
		return false
	}
	// MinSigningHeight is set if the validator had already stopped signing with its previous data. A return to that
	// data is then unlikely to help. So keep the new data if the node has caught up with it.
	synced, _ := observed.IsSynced(validator)
	newDataIsBetter := synced && pending.MinSigningHeight > 0 && pending.Resync.Replaced
	if newDataIsBetter && !guardswitch.DisabledByTest("resync-that-has-caught-up") {
		return false
	}
	// If the return comes too late anyway, a node that is still starting with the new data is the better chance.
	tooLate := pending.JailHeight-observed.Height < rs.RestartBlocks(observed)
	if tooLate && pending.Resync.Replaced && gate.IsFreshlyRestarted(observed, validator.Pod, rs.RestartTime()) {
		return false
	}
	// Reserve the time of four restarts for the revert, but at most half of the blocks that the validator could miss
	// when the resync began.
	const restartsReserved = 4
	return rs.IsJailNear(observed, validator, pending) ||
		pending.JailHeight-observed.Height < min(restartsReserved*rs.RestartBlocks(observed), (pending.JailHeight-pending.Height)/2)
}

// awaitPlannedRevision waits until a validator has a pod again, and replaces the pod if it has an accidental revision.
// That can happen because a StatefulSet that was scaled down for a Job creates its pod from the current template.
func (rs *resyncer) awaitPlannedRevision(ctx context.Context, ordinal int) error {
	_, err := rs.pollUntilDone(ctx, ordinal, rs.session.Layout.DisplayName(ordinal)+" to start",
		func(_ context.Context, current workload.NodeState, _ *census.Census) (progress, error) {
			return progress{PollResult: step.DoneIf(current.Pod != nil && !rs.HasAccidentalRevision(ordinal, current), "its new pod")}, nil
		})
	return err
}

// awaitSync waits until a validator's node has caught up with its new data. amend is called after each poll, and can
// change the poll's result, for example to report whether the previous data can still be restored.
func (rs *resyncer) awaitSync(ctx context.Context, ordinal int, amend func(context.Context, *corev1.Pod, *progress) error) error {
	smallestLag := int64(math.MaxInt64)
	_, err := rs.pollUntilDone(ctx, ordinal, rs.session.Layout.DisplayName(ordinal)+" to catch up",
		func(ctx context.Context, current workload.NodeState, observed *census.Census) (progress, error) {
			node, responds := rs.NodeStatuses(ctx, observed, roster.Ordinals{ordinal})[ordinal]
			result := progress{PollResult: step.Waiting("a node that reports the chain's state"), unresponsive: !responds}
			if observed != nil {
				if responds { // only a shrinking lag counts as progress, because a node that is slower than the chain never catches up
					smallestLag = min(smallestLag, observed.Height-node.Height)
				}
				result.WaitingFor, result.Done = rs.syncStatus(observed, ordinal, current)
			}
			result.fingerprint = fmt.Sprint(smallestLag)
			if err := amend(ctx, current.Pod, &result); err != nil {
				return result, err
			}
			exit := repeatedCrashExit(current.Pod)
			crashed := exit != nil && result.Failure == nil && !rs.AwaitsUpgrade(current.Pod) // a halt for an upgrade says nothing against the data
			if crashed && string(current.Pod.UID) != rs.PendingTransition(ordinal).Pod && !rs.HasAccidentalRevision(ordinal, current) {
				result.Failure = result.abortError(fault.New(fault.Refused, "the node fails on the new data with exit code %d: %s",
					exit.ExitCode, gate.LastLine(exit.Message)).
					WithAdvice("see the whole log with %s, and use another snapshot",
						remedy.Kubectl("logs %s --previous", current.Pod.Name).InNamespace(current.Pod.Namespace).InCluster(current.Cluster)))
			}
			return result, nil
		})
	return err
}

// syncStatus reports whether a validator is synced and ready, and otherwise what it is waiting for.
func (rs *resyncer) syncStatus(observed *census.Census, ordinal int, current workload.NodeState) (waitingFor string, done bool) {
	validator := observed.Get(ordinal)
	// In a large network a census does not query every validator's node. Skip the sync check for a node that was not
	// queried.
	synced, reason := observed.IsSynced(validator)
	queried := validator.SetEntry == nil || validator.Node != nil || validator.NodeErr != nil
	if !synced && queried {
		return "its node, which " + reason, false
	}
	return "its pod to be ready", workload.IsReady(current.Pod) && string(current.Pod.UID) != rs.PendingTransition(ordinal).Pod
}

// repeatedCrashExit returns the last exit of a chain node's container that is down after its second failure, or else
// nil. It ignores the exit codes with which rollcall-node reports a temporary cause.
func repeatedCrashExit(pod *corev1.Pod) *corev1.ContainerStateTerminated {
	exit := workload.LastExit(pod)
	if exit == nil || slices.Contains([]int32{0, int32(fault.Refused), int32(fault.Transient), nodeapi.ExitCodeBadSettings}, exit.ExitCode) {
		return nil
	}
	name := workload.NodeContainer(pod).Name
	if !slices.ContainsFunc(pod.Status.ContainerStatuses, func(status corev1.ContainerStatus) bool {
		return status.Name == name && status.RestartCount > 0 && status.State.Running == nil
	}) {
		return nil
	}
	return exit
}
