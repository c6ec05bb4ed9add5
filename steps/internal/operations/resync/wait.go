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
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// This file contains the waits of a resync, and decides when they end. A census is a snapshot of the pods, the nodes
// and the chain. A pod has strayed if it was recreated with another StatefulSet revision than the planned one.

// refusal is the error for a request that the node or the Job has refused.
func refusal(report *nodeapi.Sync) error {
	if report.DataLost {
		return fault.New(fault.Refused, "the previous chain data is already deleted: %s", report.Detail)
	}
	return intactError{fault.New(fault.Refused, "%s", report.Detail)}
}

// progress is the result of one poll of a resync.
type progress struct {
	step.Outcome
	mark   string        // changes whenever the work advances
	report *nodeapi.Sync // the last report on the request, if any
	// unresponsive is true while the node is expected to start, but has not opened its RPC port.
	unresponsive bool
	// canRevert is true while the previous data can still be restored.
	canRevert bool
	// untouched is true if the volume has not changed, so that nothing has to be restored.
	untouched bool
}

// progressFromReport returns the progress that the last report on a request shows.
func progressFromReport(id string, report *nodeapi.Sync) progress {
	switch {
	case report == nil || report.ID != id:
		return progress{Outcome: step.Waiting("the first report on the request")}
	case report.Phase == nodeapi.Refused:
		return progress{Outcome: step.Failed(refusal(report)), report: report}
	}
	beforeInstall := report.Phase == nodeapi.WaitingForSnapshot || report.Phase == nodeapi.Downloading
	return progress{
		Outcome: step.DoneIf(report.Phase == nodeapi.Verifying || report.Phase == nodeapi.Replaced, report.Detail),
		report:  report, mark: fmt.Sprint(report.Phase, report.Detail, report.Bytes),
		canRevert: report.Revertible || !report.DataLost && beforeInstall,
	}
}

// abortError wraps the cause of a failed wait, so that the resync ends with the previous data if that is possible.
func (p progress) abortError(cause error) error {
	switch {
	case p.untouched:
		return intactError{cause}
	case p.canRevert && !control.Disabled("resync-revert"):
		return revertError{cause}
	}
	return cause
}

// maxResyncDuration equals the deadline of a run. StartLimit bounds only the time without progress.
const maxResyncDuration = 24 * time.Hour

// follow polls a validator's resync for as long as it makes progress, and returns the last report. The census that
// poll gets is nil if the chain cannot be observed.
func (rs *resyncer) follow(
	ctx context.Context, ordinal int, what string, poll func(context.Context, workload.Unit, *census.Census) (progress, error),
) (*nodeapi.Sync, error) {
	pods, lastProgress, nodes := gate.NewProof(rs.s, rs.Patience), time.Now(), roster.Ordinals{ordinal}
	starts := rs.NewStarts(pods)
	var p progress
	var mark string
	err := rs.Await(ctx, what, step.Limit{Floor: maxResyncDuration}, rs.Patience.ReadyPoll,
		func(ctx context.Context, pulse *step.Pulse, then *gate.Effects) (step.Outcome, error) {
			u, err := rs.s.Workload.List(ctx)
			// Stop waiting for an unreachable cluster: replacing a lost validator needs the lock that this run holds.
			if errors.Is(err, workload.ErrUnknown) && time.Since(lastProgress) > rs.StartLimit() {
				return step.Failed(err), nil
			}
			if err != nil {
				return step.Outcome{}, err
			}
			then.HeldBack = u
			c, _ := rs.Census(ctx, ordinal) // the data can be replaced without observing the chain
			unit := u.Each[ordinal]
			if p, err = poll(ctx, unit, c); err != nil {
				return step.Outcome{}, err
			}
			stuck := pods.Watch(ctx, u, nodes)
			if pods.Advances(nodes) || p.unresponsive && starts.Progress(u, nil, nodes) {
				lastProgress = time.Now()
			}
			if phase := pods.Phase(ordinal); phase != "" && p.report == nil {
				p.Waiting += "; " + phase
			}
			if trouble := pods.Trouble(ordinal); trouble != "" { // a crash-looping node reports new progress after each restart
				p.Waiting = trouble
			} else if p.mark != mark {
				mark, lastProgress = p.mark, time.Now()
			}
			if stuck == nil && time.Since(lastProgress) > rs.StartLimit() {
				stuck = p.abortError(fault.New(fault.TimedOut, "no progress for %s", rs.StartLimit()).Because("%s", p.Waiting))
			}
			if !p.Ends() {
				p.Failure = rs.interruption(ctx, c, pulse, ordinal, unit, p, stuck)
			}
			if c != nil {
				p.Waiting += gate.Remaining(rs.Pending(ordinal), c.Height)
			}
			return p.Outcome, nil
		})
	if !errors.Is(err, restart.ErrStrayed) {
		return p.report, err
	}
	if err := rs.RestoreRevision(ctx, ordinal); err != nil {
		return nil, err
	}
	return rs.follow(ctx, ordinal, what, poll)
}

// interruption returns the error that ends the wait for an unfinished resync. It returns stuck, which may be nil, if
// there is no more urgent cause.
func (rs *resyncer) interruption(
	ctx context.Context, c *census.Census, pulse *step.Pulse, ordinal int, unit workload.Unit, p progress, stuck error,
) error {
	switch t, lost := rs.Pending(ordinal), restartcheck.Unreachable(unit.Pod, rs.s.Now()); {
	case rs.Strayed(ordinal, unit):
		return restart.ErrStrayed
	case lost != nil:
		return fault.New(fault.TimedOut, "%w: %w", restart.ErrInconclusive, lost)
	case rs.UpgradeWaits(ctx, pulse):
		return fault.New(fault.TimedOut, "%w: the chain is halted, and an upgrade is pending", restart.ErrInconclusive).
			Hint("find the cause with: %s", remedy.Doctor())
	case p.canRevert && c != nil &&
		rs.mustRevertNow(c, c.Get(ordinal), t) && !control.Disabled("resync-deadline"):
		return p.abortError(fault.New(fault.TimedOut, "the new data was not ready in time%s: %s", gate.Remaining(t, c.Height), p.Waiting).
			Hint("use a faster source or a newer snapshot, or replace the validator: %s", remedy.Replace(rs.s.Order.Name(ordinal))))
	}
	return stuck
}

// mustRevertNow reports whether the previous data must be restored now, so that the validator is not jailed. That
// takes a restart, possibly a Job, and the time to catch up from the previous data.
func (rs *resyncer) mustRevertNow(c *census.Census, v *census.Validator, t *v1alpha1.Transition) bool {
	if t.JailHeight == 0 || v == nil {
		return false
	}
	if c.Interval <= 0 || !c.Absent(v.Identity.Address) {
		return false
	}
	// Keep new data on which the node has caught up, if the validator was not signing with the previous data either.
	synced, _ := c.Synced(v)
	newDataIsBetter := synced && t.MinSigningHeight > 0 && t.Resync.Replaced
	if newDataIsBetter && !control.Disabled("resync-that-has-caught-up") {
		return false
	}
	return rs.JailIsNear(c, v, t) || t.JailHeight-c.Height < min(4*rs.RestartBlocks(c), (t.JailHeight-t.Height)/2)
}

// awaitOwnRevision waits until a validator has a pod again, and replaces a pod that has strayed. A
// StatefulSet that was scaled down for a Job creates its pod from the current template.
func (rs *resyncer) awaitOwnRevision(ctx context.Context, ordinal int) error {
	_, err := rs.follow(ctx, ordinal, rs.s.Order.Title(ordinal)+" to start",
		func(_ context.Context, unit workload.Unit, _ *census.Census) (progress, error) {
			return progress{Outcome: step.DoneIf(unit.Pod != nil && !rs.Strayed(ordinal, unit), "its new pod")}, nil
		})
	return err
}

// awaitSync waits until a validator's node has caught up with its new data. amend adds what the
// replacer knows about the volume to each poll.
func (rs *resyncer) awaitSync(ctx context.Context, ordinal int, amend func(context.Context, *corev1.Pod, *progress) error) error {
	smallestLag := int64(math.MaxInt64)
	_, err := rs.follow(ctx, ordinal, rs.s.Order.Title(ordinal)+" to catch up",
		func(ctx context.Context, unit workload.Unit, c *census.Census) (progress, error) {
			node, responds := rs.NodesOf(ctx, c, roster.Ordinals{ordinal})[ordinal]
			p := progress{Outcome: step.Waiting("a node that reports the chain's state"), unresponsive: !responds}
			if c != nil {
				if responds { // a node that is slower than the chain never catches up
					smallestLag = min(smallestLag, c.Height-node.Height)
				}
				p.Waiting, p.Done = rs.missingSync(c, ordinal, unit)
			}
			p.mark = fmt.Sprint(smallestLag)
			if err := amend(ctx, unit.Pod, &p); err != nil {
				return p, err
			}
			exit := crashesAgain(unit.Pod)
			crashed := exit != nil && p.Failure == nil
			if crashed && string(unit.Pod.UID) != rs.Pending(ordinal).Pod && !rs.Strayed(ordinal, unit) {
				p.Failure = p.abortError(fault.New(fault.Refused, "the node fails on the new data with exit code %d: %s",
					exit.ExitCode, gate.LastLine(exit.Message)).
					Hint("see the whole log with %s, and use another snapshot",
						remedy.Kubectl("logs %s --previous", unit.Pod.Name).In(unit.Pod.Namespace).InCluster(unit.Cluster)))
			}
			return p, nil
		})
	return err
}

// missingSync reports whether a validator is synced and ready, and otherwise what it is waiting for.
func (rs *resyncer) missingSync(c *census.Census, ordinal int, unit workload.Unit) (waiting string, done bool) {
	v := c.Get(ordinal)
	// In a large network a census does not query every validator's node.
	synced, why := c.Synced(v)
	queried := v.Member == nil || v.Node != nil || v.NodeErr != nil
	if !synced && queried {
		return "its node, which " + why, false
	}
	return "its pod to be ready", workload.Ready(unit.Pod) && string(unit.Pod.UID) != rs.Pending(ordinal).Pod
}

// crashesAgain returns the last exit of a node container that is down after its second failure, or else nil. It
// ignores the exit codes with which rollcall-node reports a temporary cause.
func crashesAgain(pod *corev1.Pod) *corev1.ContainerStateTerminated {
	exit := workload.LastExit(pod)
	if exit == nil || slices.Contains([]int32{0, int32(fault.Refused), int32(fault.Transient), gate.ExitSettings}, exit.ExitCode) {
		return nil
	}
	name := workload.NodeContainer(pod).Name
	if !slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		return c.Name == name && c.RestartCount > 0 && c.State.Running == nil
	}) {
		return nil
	}
	return exit
}
