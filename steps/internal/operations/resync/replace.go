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

// A resync is recorded in the ValidatorNetwork's status as a transition, so that a later run can continue it. The
// transition has the kind Resync until the node has synced with its new data. It then gets the kind Restart, and
// ends like every restart: when the validator signs again.

// replacer replaces the chain data of one validator.
type replacer interface {
	// replace puts the new data in place, or continues an earlier run's attempt. It returns the report on the
	// volume's state, or nil if that is unreadable.
	replace(context.Context) (*nodeapi.Sync, error)
	// catchUp returns when the node has synced with the new data, and the previous data is deleted or kept.
	catchUp(context.Context) error
	// revert restores the previous data. It returns the report on the request, or nil if the request has not changed
	// the volume.
	revert(context.Context) (*nodeapi.Sync, error)
	// withdraw ends the request, and leaves the validator with a pod.
	withdraw(context.Context) error
}

// intactError wraps the failure of a resync that has left the previous data in place.
type intactError struct{ error }

func (e intactError) Unwrap() error { return e.error }

// revertError wraps the failure of a resync after which the previous data must be restored.
type revertError struct{ error }

func (e revertError) Unwrap() error { return e.error }

// isFinal reports whether cause, which may be nil, is the final result of a resync. Otherwise the next run continues it.
func isFinal(ctx context.Context, cause error) bool {
	final := fault.Is(cause, fault.TimedOut) || fault.Is(cause, fault.Refused) || fault.Is(cause, fault.Config)
	interrupted := ctx.Err() != nil || errors.Is(cause, restart.ErrInconclusive)
	return !interrupted && (cause == nil || final)
}

// replaceData continues a validator's Resync transition until the validator signs again, or is synced
// if it is not in the consensus set.
func (rs *resyncer) replaceData(ctx context.Context, ordinal int) error {
	defer rs.s.Focus(roster.Ordinals{ordinal})()
	r := rs.replacerOf(ordinal)
	cause := rs.tryNewData(ctx, r, ordinal)
	if revert := (revertError{}); ctx.Err() == nil && errors.As(cause, &revert) {
		cause = rs.revertData(ctx, r, ordinal, revert.error)
	}
	if !isFinal(ctx, cause) {
		return cause
	}
	// Remove the request. Otherwise it would apply to a later, empty volume, with an outdated minimum signing height.
	if err := r.withdraw(ctx); err != nil {
		return errors.Join(err, cause)
	}
	title := rs.s.Order.Title(ordinal)
	switch {
	case cause == nil:
		rs.s.Event(ctx, network.Normal, "Resynced", title+" has synced with new chain data")
		return rs.proveAsRestart(ctx, ordinal, true)
	case !errors.As(cause, new(intactError)):
		return rs.Stall(ctx, roster.Ordinals{ordinal}, fault.New(fault.CodeOf(cause), "the resync of %s failed", title).Wrap(cause).
			Hint("%s, then run: %s", remedy.FixNode.As("fix the cause"), remedy.Resync(rs.s.Order.Name(ordinal))))
	}
	rs.s.Event(ctx, network.Warning, "ResyncRefused", title+" keeps its chain data: "+step.Line(cause))
	var err error
	if t := rs.Pending(ordinal); t.JailHeight > 0 || t.Pause { // the validator may sign with the previous data
		err = rs.awaitOwnRevision(ctx, ordinal)
		if err == nil {
			err = rs.proveAsRestart(ctx, ordinal, false)
		}
	} else {
		err = rs.Drop(ctx, ordinal)
	}
	rolledBack := fault.New(fault.CodeOf(cause), "the resync of %s %w, and the node has its previous chain data",
		title, restart.ErrRolledBack).
		Because("%w", cause)
	if known := new(fault.Error); !errors.As(cause, &known) || known.Advice.Empty() {
		rolledBack = rolledBack.Hint("%s, or use another source: %s",
			remedy.FixNode.As("fix the cause"), remedy.Resync(rs.s.Order.Name(ordinal)).With(operation.ParamSnapshot, "URL"))
	}
	return errors.Join(err, rolledBack)
}

// tryNewData returns nil when the node has synced with the new data.
func (rs *resyncer) tryNewData(ctx context.Context, r replacer, ordinal int) error {
	request := rs.Pending(ordinal).Resync
	if request.Conclusion == string(nodeapi.Revert) {
		return revertError{fault.New(fault.TimedOut, "an earlier run found that the new data failed or was too slow").
			Hint("see the cause with: %s", remedy.History())}
	}
	if !request.Replaced {
		report, err := r.replace(ctx)
		if err == nil {
			err = rs.noteReplaced(ctx, ordinal, report == nil || report.Revertible)
		}
		if err != nil {
			return err
		}
	}
	return r.catchUp(ctx)
}

func (rs *resyncer) noteReplaced(ctx context.Context, ordinal int, revertible bool) error {
	return rs.Edit(ctx, roster.Ordinals{ordinal}, func(t *v1alpha1.Transition) {
		t.Resync.Replaced, t.Resync.Revertible, t.Resync.Conclusion = true, revertible, ""
	})
}

// revertData restores the previous data, and returns the resync's result. The volume may have changed since the last
// poll, so the result depends only on the report that the restore returns.
func (rs *resyncer) revertData(ctx context.Context, r replacer, ordinal int, cause error) error {
	if rs.Pending(ordinal).Resync.Conclusion != string(nodeapi.Revert) {
		rs.s.Log.Warn("returning to the previous chain data of "+rs.s.Order.Name(ordinal), "error", cause, step.Returned)
		if err := rs.recordConclusion(ctx, ordinal, nodeapi.Revert); err != nil {
			return err
		}
	}
	switch end, err := r.revert(ctx); {
	case err != nil:
		return fault.New(fault.CodeOf(err), "the return to the previous chain data is not confirmed: %w; it was needed because: %w", err, cause)
	case end == nil || end.Phase == nodeapi.Refused && !end.DataLost:
		return intactError{cause}
	case end.Phase == nodeapi.Refused:
		return fault.New(fault.CodeOf(cause), "the previous chain data is already deleted").Wrap(cause)
	}
	if err := rs.noteReplaced(ctx, ordinal, false); err != nil {
		return err
	}
	return r.catchUp(ctx)
}

// recordConclusion records whether the previous data is to be restored or deleted, and marks the current pod for
// replacement.
func (rs *resyncer) recordConclusion(ctx context.Context, ordinal int, conclusion nodeapi.Conclusion) error {
	u, err := rs.Units(ctx)
	if err != nil {
		return err
	}
	return rs.Edit(ctx, roster.Ordinals{ordinal}, func(t *v1alpha1.Transition) {
		t.Resync.Conclusion = string(conclusion)
		if u.Each[ordinal].Pod != nil {
			t.Pod = string(u.Each[ordinal].Pod.UID)
		}
	})
}

func (rs *resyncer) replacerOf(ordinal int) replacer {
	if rs.Pending(ordinal).Resync.Home != "" {
		return &jobReplacer{rs, ordinal}
	}
	return &nodeReplacer{rs, ordinal}
}

// Finish continues the resync of an earlier run. It drops the resync if that run has not deleted the pod and the pod
// is ready, because the quorum checks are out of date.
func Finish(ctx context.Context, s *step.Session, g *restart.Runner, batch roster.Ordinals, u *workload.Units) error {
	rs, ordinal := &resyncer{Runner: g, s: s}, batch[0]
	unit, t := u.Each[ordinal], g.Pending(ordinal)
	if hasBegun(unit, t) || !workload.Ready(unit.Pod) {
		return rs.replaceData(ctx, ordinal)
	}
	if err := rs.replacerOf(ordinal).withdraw(ctx); err != nil {
		return err
	}
	rs.s.Event(ctx, network.Warning, "ResyncAbandoned",
		"a run ended before it stopped "+rs.s.Order.Title(ordinal)+", which keeps its chain data")
	return rs.Drop(ctx, ordinal)
}

// proveAsRestart turns a Resync transition into a Restart transition, and waits until the validator signs.
func (rs *resyncer) proveAsRestart(ctx context.Context, ordinal int, synced bool) error {
	err := rs.Record(ctx, func(n *v1alpha1.ValidatorNetwork) {
		t := network.Transition(n, ordinal)
		transition.Become(t, v1alpha1.TransitionRestart)
		network.SetTransition(n, ordinal, t)
		p, err := plan.Recorded(n.Status.LastOperation)
		plansResync := err == nil && p.Resyncing != nil
		if synced && plansResync && p.Subject(rs.s.Order) == ordinal {
			p.Resyncing.Synced = true
			text, _ := json.Marshal(p) // it was just decoded
			network.Planned(n, rs.s.Common.RunUID, string(text))
		}
	})
	if err != nil {
		return err
	}
	// Waiting for signatures would keep the lock that the repair of the next validator needs.
	if c, err := rs.Census(ctx, ordinal); err == nil && synced && rs.staysHalted(ctx, c) {
		return fault.New(fault.TimedOut, "the chain data of %s is replaced, but %w: the chain needs more validators to resume",
			c.Title(ordinal), restart.ErrInconclusive).
			Hint("find the next one with: %s", remedy.Doctor())
	}
	return rs.Conclude(ctx, roster.Ordinals{ordinal}, nil)
}

// staysHalted reports whether the chain is halted, and too few nodes work to resume it.
func (rs *resyncer) staysHalted(ctx context.Context, c *census.Census) bool {
	if !c.Halted() {
		return false
	}
	rs.s.CompareAppHashes(ctx, c)
	able := quorum.Power{Total: c.Power.Total, Live: c.Power.Total}
	for _, v := range c.Validators {
		if v.Divergence != "" || workload.Trouble(v.Pod) != "" {
			able.Live -= v.Power()
		}
	}
	return !able.OK()
}

// request returns the resync request for rollcall-node or the Job.
func (rs *resyncer) request(ordinal int) nodeapi.Resync {
	t := rs.Pending(ordinal)
	r := nodeapi.Resync{
		ID: t.Resync.ID, Snapshot: t.Resync.Snapshot, SHA256: t.Resync.SHA256, KeepOld: t.Resync.KeepOld, MinSigningHeight: t.MinSigningHeight,
	}
	r.DeleteFirst = t.Resync.DeleteFirst || control.Disabled("resync-consent")
	if upgrades := rs.s.Network.Status.Upgrades; len(upgrades) > 0 {
		r.UpgradeHeight = upgrades[0].Height
	}
	return r
}
