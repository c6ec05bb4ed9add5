package resync

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// This file drives a resync, the replacement of a validator's chain data, and returns to the previous data if the new
// data fails.
//
// A resync is recorded in the ValidatorNetwork's status as a Transition, so that a later run can continue it. The
// Transition has the kind Resync until the node has synced with its new data. It then gets the kind Restart, and ends
// like every restart: when the validator signs again.

// dataReplacer replaces the chain data of one validator. It sends a request to the wrapper rollcall-node in the pod, or
// to a Job if the pod has no wrapper. Both log reports on the state of the volume.
type replacer interface {
	// installNewData puts the new data in place, or continues an earlier run's attempt. It returns the last report, or
	// nil if that is unreadable.
	replace(context.Context) (*nodeapi.Sync, error)
	// catchUp returns when the node has synced with the new data, and the previous data is deleted or kept.
	catchUp(context.Context) error
	// restorePreviousData restores the previous data. It returns the last report, or nil if the request has not changed
	// the volume.
	revert(context.Context) (*nodeapi.Sync, error)
	// removeRequest removes the request, and leaves the validator with a pod.
	withdraw(context.Context) error
}

// dataIntactError wraps the failure of a resync that has left the previous data in place.
type intactError struct{ error }

func (e intactError) Unwrap() error { return e.error }

// needsRevertError wraps the failure of a resync after which the previous data must be restored.
type revertError struct{ error }

func (e revertError) Unwrap() error { return e.error }

// isFinal reports whether cause, which may be nil, is the final result of a resync. If it is not, the resync was only
// interrupted, and the next run continues it.
func isFinal(ctx context.Context, cause error) bool {
	final := fault.Is(cause, fault.TimedOut) || fault.Is(cause, fault.Refused) || fault.Is(cause, fault.Config)
	interrupted := ctx.Err() != nil || errors.Is(cause, restart.ErrInconclusive)
	return !interrupted && (cause == nil || final)
}

// replaceData continues a validator's recorded resync until the validator signs again. For a validator outside the
// consensus set, it suffices that the node is synced.
func (rs *resyncer) replaceData(ctx context.Context, ordinal int) error {
	// Require only this validator's Kubernetes cluster to be reachable until the function returns.
	defer rs.s.Focus(roster.Ordinals{ordinal})()
	strategy := rs.replacerOf(ordinal)
	cause := rs.tryNewData(ctx, strategy, ordinal)
	var revertErr revertError
	if ctx.Err() == nil && errors.As(cause, &revertErr) {
		cause = rs.revertData(ctx, strategy, ordinal, revertErr.error)
	}
	if !isFinal(ctx, cause) {
		return cause
	}
	// Remove the request. Otherwise it would apply to a later, empty volume, with an outdated minimum signing height.
	if err := strategy.withdraw(ctx); err != nil {
		return errors.Join(err, cause)
	}
	title := rs.s.Order.Title(ordinal)
	switch {
	case cause == nil:
		rs.s.Event(ctx, network.Normal, "Resynced", title+" has synced with new chain data")
		const hasNewData = true
		return rs.proveAsRestart(ctx, ordinal, hasNewData)
	case !errors.As(cause, new(intactError)): // neither the new nor the previous data works, so the user must step in
		return rs.Stall(ctx, roster.Ordinals{ordinal}, fault.New(fault.CodeOf(cause), "the resync of %s failed", title).Wrap(cause).
			Hint("%s, then run: %s", remedy.FixNode.As("fix the cause"), remedy.Resync(rs.s.Order.Name(ordinal))))
	}
	// The resync has failed, but the node has its previous data.
	rs.s.Event(ctx, network.Warning, "ResyncRefused", title+" keeps its chain data: "+step.Line(cause))
	var err error
	if pending := rs.Pending(ordinal); pending.JailHeight > 0 || pending.Pause { // the validator may sign with the previous data
		err = rs.awaitOwnRevision(ctx, ordinal)
		if err == nil {
			const hasNewData = false
			err = rs.proveAsRestart(ctx, ordinal, hasNewData)
		}
	} else {
		err = rs.Drop(ctx, ordinal)
	}
	rolledBack := fault.New(fault.CodeOf(cause), "the resync of %s %w, and the node has its previous chain data",
		title, restart.ErrRolledBack).
		Because("%w", cause)
	if faultErr := new(fault.Error); !errors.As(cause, &faultErr) || faultErr.Advice.Empty() {
		rolledBack = rolledBack.Hint("%s, or use another source: %s",
			remedy.FixNode.As("fix the cause"), remedy.Resync(rs.s.Order.Name(ordinal)).With(operation.ParamSnapshot, "URL"))
	}
	return errors.Join(err, rolledBack)
}

// tryNewData installs the new data, unless an earlier run has, and returns nil when the node has synced with it.
func (rs *resyncer) tryNewData(ctx context.Context, strategy replacer, ordinal int) error {
	request := rs.Pending(ordinal).Resync
	if request.Conclusion == string(nodeapi.Revert) {
		return revertError{fault.New(fault.TimedOut, "an earlier run found that the new data failed or was too slow").
			Hint("see the cause with: %s", remedy.History())}
	}
	if !request.Replaced {
		report, err := strategy.replace(ctx)
		if err == nil {
			revertible := report == nil || report.Revertible
			err = rs.noteReplaced(ctx, ordinal, revertible)
		}
		if err != nil {
			return err
		}
	}
	return strategy.catchUp(ctx)
}

// recordReplaced records in the status that the new data is in place, and whether the previous data can still be
// restored.
func (rs *resyncer) noteReplaced(ctx context.Context, ordinal int, revertible bool) error {
	return rs.Edit(ctx, roster.Ordinals{ordinal}, func(pending *v1alpha1.Transition) {
		pending.Resync.Replaced = true
		pending.Resync.Revertible = revertible
		pending.Resync.Conclusion = ""
	})
}

// revertData restores the previous data, and returns the resync's result. The volume may have changed since the last
// poll, so the result depends only on the report that the restore returns.
func (rs *resyncer) revertData(ctx context.Context, strategy replacer, ordinal int, cause error) error {
	if rs.Pending(ordinal).Resync.Conclusion != string(nodeapi.Revert) {
		rs.s.Log.Warn("returning to the previous chain data of "+rs.s.Order.Name(ordinal), "error", cause, step.Returned)
		if err := rs.recordConclusion(ctx, ordinal, nodeapi.Revert); err != nil {
			return err
		}
	}
	switch report, err := strategy.revert(ctx); {
	case err != nil:
		return fault.New(fault.CodeOf(err), "the return to the previous chain data is not confirmed: %w; it was needed because: %w", err, cause)
	case report == nil || (report.Phase == nodeapi.Refused && !report.DataLost):
		return intactError{cause}
	case report.Phase == nodeapi.Refused:
		return fault.New(fault.CodeOf(cause), "the previous chain data is already deleted").Wrap(cause)
	}
	// The revert came too late: the new data has replaced the previous data for good. Continue with the new data.
	const revertible = false
	if err := rs.noteReplaced(ctx, ordinal, revertible); err != nil {
		return err
	}
	return strategy.catchUp(ctx)
}

// recordConclusion records whether the previous data is to be restored or deleted, and marks the current pod for
// replacement.
func (rs *resyncer) recordConclusion(ctx context.Context, ordinal int, conclusion nodeapi.Conclusion) error {
	workloads, err := rs.Units(ctx)
	if err != nil {
		return err
	}
	return rs.Edit(ctx, roster.Ordinals{ordinal}, func(pending *v1alpha1.Transition) {
		pending.Resync.Conclusion = string(conclusion)
		if workloads.Each[ordinal].Pod != nil {
			pending.Pod = string(workloads.Each[ordinal].Pod.UID)
		}
	})
}

// replacerOf returns the implementation for a validator's recorded resync.
func (rs *resyncer) replacerOf(ordinal int) replacer {
	if rs.Pending(ordinal).Resync.Home != "" { // only a resync by Job records the node's home directory
		return &jobReplacer{rs, ordinal}
	}
	return &nodeReplacer{rs, ordinal}
}

// Finish continues the resync of an earlier run. It cancels the resync if that run has not deleted the pod and the pod
// is ready, because that run's quorum checks are out of date by now. Resyncs run one at a time, so batch holds one
// ordinal.
func Finish(ctx context.Context, s *step.Session, runner *restart.Runner, batch roster.Ordinals, workloads *workload.Units) error {
	rs, ordinal := &resyncer{Runner: runner, s: s}, batch[0]
	current, pending := workloads.Each[ordinal], runner.Pending(ordinal)
	if hasBegun(current, pending) || !workload.Ready(current.Pod) {
		return rs.replaceData(ctx, ordinal)
	}
	if err := rs.replacerOf(ordinal).withdraw(ctx); err != nil {
		return err
	}
	rs.s.Event(ctx, network.Warning, "ResyncAbandoned",
		"a run ended before it stopped "+rs.s.Order.Title(ordinal)+", which keeps its chain data")
	return rs.Drop(ctx, ordinal)
}

// verifySigning turns a Resync transition into a Restart transition, and waits until the validator signs. hasNewData is
// false if the node has returned to its previous data.
func (rs *resyncer) proveAsRestart(ctx context.Context, ordinal int, hasNewData bool) error {
	err := rs.Record(ctx, func(vnet *v1alpha1.ValidatorNetwork) {
		pending := network.Transition(vnet, ordinal)
		transition.Become(pending, v1alpha1.TransitionRestart)
		network.SetTransition(vnet, ordinal, pending)
		// Note the success in the plan too, so that a retry of the step does not replace the data again.
		recorded, err := plan.Recorded(vnet.Status.LastOperation)
		plansResync := err == nil && recorded.Resyncing != nil
		if hasNewData && plansResync && recorded.Subject(rs.s.Order) == ordinal {
			recorded.Resyncing.Synced = true
			text, _ := json.Marshal(recorded) // cannot fail, because the plan was just decoded from JSON
			network.Planned(vnet, rs.s.Common.RunUID, string(text))
		}
	})
	if err != nil {
		return err
	}
	// If the chain stays halted, do not wait for signatures. The wait would keep the lock that the repair of the next
	// validator needs.
	if observed, err := rs.Census(ctx, ordinal); err == nil && hasNewData && rs.staysHalted(ctx, observed) {
		return fault.New(fault.TimedOut, "the chain data of %s is replaced, but %w: the chain needs more validators to resume",
			observed.Title(ordinal), restart.ErrInconclusive).
			Hint("find the next one with: %s", remedy.Doctor())
	}
	return rs.Conclude(ctx, roster.Ordinals{ordinal}, nil)
}

// staysHalted reports whether the chain is halted, and too few nodes work to resume it.
func (rs *resyncer) staysHalted(ctx context.Context, observed *census.Census) bool {
	if !observed.Halted() {
		return false
	}
	rs.s.CompareAppHashes(ctx, observed)
	workingPower := quorum.Power{Total: observed.Power.Total, Live: observed.Power.Total}
	for _, validator := range observed.Validators {
		if validator.Divergence != "" || workload.Trouble(validator.Pod) != "" {
			workingPower.Live -= validator.Power()
		}
	}
	return !workingPower.OK()
}

// buildRequest returns the resync request for rollcall-node or the Job.
func (rs *resyncer) request(ordinal int) nodeapi.Resync {
	pending := rs.Pending(ordinal)
	built := nodeapi.Resync{
		ID:               pending.Resync.ID,
		Snapshot:         pending.Resync.Snapshot,
		SHA256:           pending.Resync.SHA256,
		KeepOld:          pending.Resync.KeepOld,
		MinSigningHeight: pending.MinSigningHeight,
	}
	built.DeleteFirst = pending.Resync.DeleteFirst || control.Disabled("resync-consent")
	if upgrades := rs.s.Network.Status.Upgrades; len(upgrades) > 0 {
		built.UpgradeHeight = upgrades[0].Height
	}
	return built
}
