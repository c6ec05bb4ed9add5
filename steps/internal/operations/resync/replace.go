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

// A Resync transition lasts until the node has synced with its new data. It then becomes a Restart
// transition, whose proof is that of every restart.

// replacer replaces the chain data of one validator.
type replacer interface {
	// replace returns the volume's report when the new data is in place; nil if that is unreadable. It
	// continues the work of an earlier run.
	replace(context.Context) (*nodeapi.Sync, error)
	// catchUp returns when the node has synced with the new data, and the previous data is dealt with.
	catchUp(context.Context) error
	// revert returns to the previous data, and returns the request's result; nil if the request has not
	// touched the volume.
	revert(context.Context) (*nodeapi.Sync, error)
	// withdraw ends the request, and leaves the validator with a pod.
	withdraw(context.Context) error
}

// intactError is the cause of a resync that has ended with the previous data in place.
type intactError struct{ error }

func (e intactError) Unwrap() error { return e.error }

// revertError is the cause of a resync that must make way for the previous data.
type revertError struct{ error }

func (e revertError) Unwrap() error { return e.error }

// ends reports whether a resync ends with this result. Otherwise the next run continues it.
func ends(ctx context.Context, cause error) bool {
	final := fault.Is(cause, fault.TimedOut) || fault.Is(cause, fault.Refused) || fault.Is(cause, fault.Config)
	return ctx.Err() == nil && !errors.Is(cause, restart.ErrInconclusive) && (cause == nil || final)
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
	if !ends(ctx, cause) {
		return cause
	}
	// A request that stayed would reach a later, empty volume with an outdated minimum signing height.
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
	if t := rs.Pending(ordinal); t.JailHeight > 0 || t.Pause { // it may sign with that data
		if err = rs.awaitOwnRevision(ctx, ordinal); err == nil {
			err = rs.proveAsRestart(ctx, ordinal, false)
		}
	} else {
		err = rs.Drop(ctx, ordinal)
	}
	rolledBack := fault.New(fault.CodeOf(cause), "the resync of %s %w, and the node has its previous chain data", title, restart.ErrRolledBack).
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

// revertData returns to the previous data, and returns the resync's result. The volume may have
// changed since the last poll, so only its own report decides that result.
func (rs *resyncer) revertData(ctx context.Context, r replacer, ordinal int, cause error) error {
	if rs.Pending(ordinal).Resync.Conclusion != string(nodeapi.Revert) {
		rs.s.Log.Warn("returning to the previous chain data of "+rs.s.Order.Name(ordinal), "error", cause, step.Returned)
		if err := rs.concludeData(ctx, ordinal, nodeapi.Revert); err != nil {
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

// concludeData records what happens to the previous data, and that the current pod must make way.
func (rs *resyncer) concludeData(ctx context.Context, ordinal int, conclusion nodeapi.Conclusion) error {
	u, err := rs.Units(ctx)
	if err != nil {
		return err
	}
	return rs.Edit(ctx, roster.Ordinals{ordinal}, func(t *v1alpha1.Transition) {
		if t.Resync.Conclusion = string(conclusion); u.Each[ordinal].Pod != nil {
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

// Finish continues the resync of an earlier run. It leaves alone a ready pod that the run has
// not deleted: the checks that the chain can spare it are out of date.
func Finish(ctx context.Context, s *step.Session, g *restart.Runner, batch roster.Ordinals, u *workload.Units) error {
	rs, ordinal := &resyncer{Runner: g, s: s}, batch[0]
	unit, t := u.Each[ordinal], g.Pending(ordinal)
	if hasBegun(unit, t) || !workload.Ready(unit.Pod) {
		return rs.replaceData(ctx, ordinal)
	}
	if err := rs.replacerOf(ordinal).withdraw(ctx); err != nil {
		return err
	}
	rs.s.Event(ctx, network.Warning, "ResyncAbandoned", "a run ended before it stopped "+rs.s.Order.Title(ordinal)+", which keeps its chain data")
	return rs.Drop(ctx, ordinal)
}

// proveAsRestart turns a Resync transition into a Restart transition, and concludes it.
func (rs *resyncer) proveAsRestart(ctx context.Context, ordinal int, synced bool) error {
	err := rs.Record(ctx, func(n *v1alpha1.ValidatorNetwork) {
		t := network.Transition(n, ordinal)
		transition.Become(t, v1alpha1.TransitionRestart)
		network.SetTransition(n, ordinal, t)
		if p, err := plan.Recorded(n.Status.LastOperation); err == nil && synced && p.Resyncing != nil && p.Subject(rs.s.Order) == ordinal {
			p.Resyncing.Synced = true
			text, _ := json.Marshal(p) // it was just decoded
			network.Planned(n, rs.s.Common.RunUID, string(text))
		}
	})
	if err != nil {
		return err
	}
	if c, err := rs.Census(ctx, ordinal); err == nil && synced && rs.staysHalted(ctx, c) { // a wait would block the next remedy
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

// request returns what the node, or the Job, is asked to do.
func (rs *resyncer) request(ordinal int) nodeapi.Resync {
	t := rs.Pending(ordinal)
	r := nodeapi.Resync{ID: t.Resync.ID, Snapshot: t.Resync.Snapshot, SHA256: t.Resync.SHA256, KeepOld: t.Resync.KeepOld, MinSigningHeight: t.MinSigningHeight}
	r.DeleteFirst = t.Resync.DeleteFirst || control.Disabled("resync-consent")
	if upgrades := rs.s.Network.Status.Upgrades; len(upgrades) > 0 {
		r.UpgradeHeight = upgrades[0].Height
	}
	return r
}
