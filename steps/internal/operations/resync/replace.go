package resync

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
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
type dataReplacer interface {
	// installNewData puts the new data in place, or continues an earlier run's attempt. It returns the last report, or
	// nil if no report could be read.
	installNewData(context.Context) (*nodeapi.ResyncStatus, error)
	// catchUp returns when the node has synced with the new data, and the previous data is deleted or kept.
	catchUp(context.Context) error
	// restorePreviousData restores the previous data. It returns the last report, or nil if the request has not changed
	// the volume.
	restorePreviousData(context.Context) (*nodeapi.ResyncStatus, error)
	// removeRequest withdraws the request. If the validator's pod was stopped for a Job, it also starts the pod again.
	removeRequest(context.Context) error
}

// dataIntactError wraps the failure of a resync that has left the previous data in place.
type dataIntactError struct{ error }

func (e dataIntactError) Unwrap() error { return e.error }

// needsRevertError wraps the failure of a resync after which the previous data must be restored.
type needsRevertError struct{ error }

func (e needsRevertError) Unwrap() error { return e.error }

// isFinal reports whether a resync has ended, either with success (cause is nil) or with a failure that a retry would
// not fix. Otherwise the resync was only interrupted, and the next run continues it.
func isFinal(ctx context.Context, cause error) bool {
	final := fault.HasCode(cause, fault.TimedOut) || fault.HasCode(cause, fault.Refused) || fault.HasCode(cause, fault.Config)
	interrupted := ctx.Err() != nil || errors.Is(cause, restart.ErrInconclusive)
	return !interrupted && (cause == nil || final)
}

// replaceData continues a recorded resync until the node has synced with new data. If the node has returned to its previous data
// instead, revertErr says why.
func (rs *resyncer) replaceData(ctx context.Context, ordinal int) (revertErr, err error) {
	replacer := rs.replacerOf(ordinal)
	cause := rs.tryNewData(ctx, replacer, ordinal)
	var needsRevert needsRevertError
	if ctx.Err() == nil && errors.As(cause, &needsRevert) {
		cause = rs.revertData(ctx, replacer, ordinal, needsRevert.error)
	}
	if !isFinal(ctx, cause) {
		return nil, cause
	}

	// Remove the request. Suppose that it stayed, and that the pod got an empty volume weeks later. The request would
	// be carried out again. It contains the height above which the validator may sign, and that height would be far too
	// low by then to prevent a double signature.
	if err := replacer.removeRequest(ctx); err != nil {
		return nil, errors.Join(err, cause)
	}
	displayName := rs.session.Layout.DisplayName(ordinal)
	switch {
	case cause == nil:
		rs.session.RecordEvent(ctx, network.EventNormal, v1alpha1.EventResynced, displayName+" has synced with new chain data")
		return nil, nil
	case !errors.As(cause, new(dataIntactError)): // neither the new nor the previous data works, so the user must step in
		return nil, step.NeedsUser(roster.Ordinals{ordinal}, fault.New(fault.CodeOf(cause), "the resync of %s failed", displayName).Wrap(cause).
			WithAdvice("%s, then run: %s", remedy.FixNode.WithText("fix the cause"), remedy.Resync(rs.session.Layout.Name(ordinal))))
	}

	rs.session.RecordEvent(ctx, network.EventWarning, v1alpha1.EventResyncRefused, displayName+" keeps its chain data: "+step.ErrorLine(cause))
	rolledBack := fault.New(fault.CodeOf(cause), "the resync of %s %w, and the node has its previous chain data",
		displayName, restart.ErrRolledBack).
		Because("%w", cause)
	if faultErr := new(fault.Error); !errors.As(cause, &faultErr) || faultErr.Advice.IsEmpty() {
		rolledBack = rolledBack.WithAdvice("%s, or use another source: %s",
			remedy.FixNode.WithText("fix the cause"), remedy.Resync(rs.session.Layout.Name(ordinal)).WithParameter(operation.ParamSnapshot, "URL"))
	}
	// The previous data is proven only if it was thought to work when the resync began. Only such a resync has a JailHeight,
	// or pauses the chain.
	if pending := rs.PendingTransition(ordinal); pending.JailHeight > 0 || pending.Pause {
		return rolledBack, rs.awaitPlannedRevision(ctx, ordinal)
	}
	return rolledBack, rs.DropTransition(ctx, ordinal)
}

// tryNewData installs the new data, unless an earlier run has, and returns nil when the node has synced with it.
func (rs *resyncer) tryNewData(ctx context.Context, replacer dataReplacer, ordinal int) error {
	request := rs.PendingTransition(ordinal).Resync
	if request.Conclusion == string(nodeapi.RestorePreviousData) {
		return needsRevertError{fault.New(fault.TimedOut, "an earlier run found that the new data failed or was too slow").
			WithAdvice("see the cause with: %s", remedy.History())}
	}
	if !request.Replaced {
		report, err := replacer.installNewData(ctx)
		if err == nil {
			revertible := report == nil || report.CanRollBack
			err = rs.recordReplaced(ctx, ordinal, revertible)
		}
		if err != nil {
			return err
		}
	}
	return replacer.catchUp(ctx)
}

// recordReplaced records in the status that the new data is in place, and whether the previous data can still be
// restored.
func (rs *resyncer) recordReplaced(ctx context.Context, ordinal int, revertible bool) error {
	return rs.EditTransitions(ctx, roster.Ordinals{ordinal}, func(pending *v1alpha1.Transition) {
		pending.Resync.Replaced = true
		pending.Resync.Revertible = revertible
		pending.Resync.Conclusion = ""
	})
}

// revertData restores the previous data, and returns the resync's result. The volume might have changed since the last
// poll, so the result depends only on the report that the restore returns.
func (rs *resyncer) revertData(ctx context.Context, replacer dataReplacer, ordinal int, cause error) error {
	if rs.PendingTransition(ordinal).Resync.Conclusion != string(nodeapi.RestorePreviousData) {
		rs.session.Log.Warn("returning to the previous chain data of "+rs.session.Layout.Name(ordinal), "error", cause, step.AlsoReturnedAttr)
		if err := rs.recordConclusion(ctx, ordinal, nodeapi.RestorePreviousData); err != nil {
			return err
		}
	}
	switch report, err := replacer.restorePreviousData(ctx); {
	case err != nil:
		return fault.New(fault.CodeOf(err), "the return to the previous chain data is not confirmed: %w; it was needed because: %w", err, cause)
	case report == nil || (report.Phase == nodeapi.ResyncFailed && !report.DataLost):
		return dataIntactError{cause}
	case report.Phase == nodeapi.ResyncFailed:
		return fault.New(fault.CodeOf(cause), "the previous chain data is already deleted").Wrap(cause)
	}
	// The revert came too late: the new data has replaced the previous data for good. Continue with the new data.
	const revertible = false
	if err := rs.recordReplaced(ctx, ordinal, revertible); err != nil {
		return err
	}
	return replacer.catchUp(ctx)
}

// recordConclusion records whether the previous data is to be restored or deleted, and marks the current pod for
// replacement.
func (rs *resyncer) recordConclusion(ctx context.Context, ordinal int, conclusion nodeapi.PreviousDataAction) error {
	workloads, err := rs.ListNodeStates(ctx)
	if err != nil {
		return err
	}
	return rs.EditTransitions(ctx, roster.Ordinals{ordinal}, func(pending *v1alpha1.Transition) {
		pending.Resync.Conclusion = string(conclusion)
		if workloads.ByOrdinal[ordinal].Pod != nil {
			pending.Pod = string(workloads.ByOrdinal[ordinal].Pod.UID)
		}
	})
}

// replacerOf returns the implementation for a validator's recorded resync.
func (rs *resyncer) replacerOf(ordinal int) dataReplacer {
	if rs.PendingTransition(ordinal).Resync.Home != "" { // only a resync by Job records the node's home directory
		return &jobReplacer{rs, ordinal}
	}
	return &wrapperReplacer{rs, ordinal}
}

// Handlers returns the actions of a resync.
func Handlers(s *step.Session, runner *restart.Runner) restart.Handlers {
	return (&resyncer{Runner: runner, session: s}).handlers()
}

func (rs *resyncer) handlers() restart.Handlers {
	var revertErr error // why the node has its previous data again
	return restart.Handlers{
		transition.Cancel: restart.ForEach(rs.cancel),
		transition.ReplaceData: func(ctx context.Context, nodes roster.Ordinals) (_ roster.Ordinals, err error) {
			if revertErr, err = rs.replaceData(ctx, nodes[0]); err != nil || rs.PendingTransition(nodes[0]) == nil {
				return nil, errors.Join(err, revertErr)
			}
			return nodes, nil
		},
		transition.Prove: restart.ForEach(func(ctx context.Context, ordinal int) error {
			return errors.Join(rs.verifySigning(ctx, ordinal, revertErr == nil), revertErr)
		}),
	}
}

func (rs *resyncer) cancel(ctx context.Context, ordinal int) error {
	if err := rs.replacerOf(ordinal).removeRequest(ctx); err != nil {
		return err
	}
	rs.session.RecordEvent(ctx, network.EventWarning, v1alpha1.EventResyncAbandoned,
		"a run ended before it stopped "+rs.session.Layout.DisplayName(ordinal)+", which keeps its chain data")
	return rs.DropTransition(ctx, ordinal)
}

// verifySigning turns a Resync transition into a Restart transition, and waits until the validator signs. hasNewData is
// false if the node has returned to its previous data.
func (rs *resyncer) verifySigning(ctx context.Context, ordinal int, hasNewData bool) error {
	err := rs.UpdateStatus(ctx, func(vnet *v1alpha1.ValidatorNetwork) {
		pending := network.TransitionOf(vnet, ordinal)
		transition.ChangeKind(pending, v1alpha1.TransitionRestart)
		network.SetTransition(vnet, ordinal, pending)
		// Note the success in the plan too, so that a retry of the step does not replace the data again.
		recorded, err := plan.FromStatus(vnet.Status.LastOperation)
		plansResync := err == nil && recorded.Resync != nil
		if hasNewData && plansResync && recorded.SubjectOrdinal(rs.session.Layout) == ordinal {
			recorded.Resync.Synced = true
			text, _ := json.Marshal(recorded) // cannot fail, because the plan was just decoded from JSON
			network.RecordPlan(vnet, rs.session.Common.RunUID, string(text))
		}
	})
	if err != nil {
		return err
	}
	// If the chain stays halted, do not wait for signatures. More validators must be repaired first, and those runs
	// need the network's lock, which this run would hold while it waits.
	if observed, err := rs.TakeCensus(ctx, ordinal); err == nil && hasNewData && rs.staysHalted(ctx, observed) {
		return fault.New(fault.TimedOut, "the chain data of %s is replaced, but %w: the chain needs more validators to resume",
			observed.DisplayName(ordinal), restart.ErrInconclusive).
			WithAdvice("find the next one with: %s", remedy.Doctor())
	}
	return rs.VerifyOrRollBack(ctx, roster.Ordinals{ordinal}, nil)
}

// staysHalted reports whether the chain is halted, and too few nodes work to resume it.
func (rs *resyncer) staysHalted(ctx context.Context, observed *census.Census) bool {
	if !observed.IsHalted() {
		return false
	}
	rs.session.CompareAppHashes(ctx, observed)
	workingPower := quorum.Power{Total: observed.Power.Total, Live: observed.Power.Total}
	for _, validator := range observed.Validators {
		if validator.Divergence != "" || workload.StartupProblem(validator.Pod) != "" {
			workingPower.Live -= validator.Power()
		}
	}
	return !workingPower.HasQuorum()
}

// buildRequest returns the resync request for rollcall-node or the Job.
func (rs *resyncer) buildRequest(ordinal int) nodeapi.ResyncRequest {
	pending := rs.PendingTransition(ordinal)
	built := nodeapi.ResyncRequest{
		ID:               pending.Resync.ID,
		SnapshotURL:      pending.Resync.Snapshot,
		SHA256:           pending.Resync.SHA256,
		KeepOldData:      pending.Resync.KeepOld,
		MinSigningHeight: pending.MinSigningHeight,
	}
	built.DeleteFirst = pending.Resync.DeleteFirst || guardswitch.DisabledByTest("resync-consent")
	if upgrades := rs.session.Network.Status.Upgrades; len(upgrades) > 0 {
		built.UpgradeHeight = upgrades[0].Height
	}
	return built
}
