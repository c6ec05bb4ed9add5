package transition

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// A Resync transition lasts until the node has synced with its new data. It then becomes a Restart
// transition, whose proof is that of every restart.

// replacer replaces the chain data of one validator.
type replacer interface {
	// replace returns when the new data is in place. It continues the work of an earlier run.
	replace(context.Context) error
	// withdraw ends the request, and leaves the validator with a pod. If interrupt is true, it also
	// stops a replacement that is in progress.
	withdraw(ctx context.Context, interrupt bool) error
}

// intactError is the cause of a resync that has ended with the previous data still on the volume.
type intactError struct{ error }

func (e intactError) Unwrap() error { return e.error }

// errTooSlow is in the error of a replacement that must make way for the previous data.
var errTooSlow = errors.New("the new data did not arrive in time")

// Resync continues a validator's Resync transition until the validator signs again, or is synced
// if it is not in the consensus set.
func (g *Gate) Resync(ctx context.Context, ordinal int) error {
	r, one := g.replacerOf(ordinal), workload.Wanted{ordinal}
	var cause error
	if !g.pending(ordinal).Resync.Replaced {
		if cause = r.replace(ctx); cause == nil {
			cause = g.edit(ctx, one, func(t *v1alpha1.Transition) { t.Resync.Replaced = true })
		}
	}
	if cause == nil && g.pending(ordinal).Resync.Home != "" {
		cause = r.withdraw(ctx, false) // the node can start only after the Job
	}
	if cause == nil {
		cause = g.awaitSync(ctx, ordinal)
	}
	final := fault.Is(cause, fault.TimedOut) || fault.Is(cause, fault.Refused) || fault.Is(cause, fault.Config)
	if ctx.Err() != nil || errors.Is(cause, errInconclusive) || cause != nil && !final {
		return cause // the next run continues
	}
	// A request that stayed would reach a later, empty volume with an outdated minimum signing height.
	if err := r.withdraw(ctx, errors.Is(cause, errTooSlow)); err != nil {
		return errors.Join(err, cause)
	}
	title := g.s.Order.Title(ordinal)
	switch {
	case cause == nil:
		g.s.Event(ctx, network.Normal, "Resynced", title+" has synced with new chain data")
		return g.proveAsRestart(ctx, ordinal, true)
	case !errors.As(cause, new(intactError)):
		return g.Stall(ctx, one, fault.New(fault.CodeOf(cause), "the resync of %s failed: %w", title, cause).
			Hint("fix the cause, then run: kubectl rollcall resync %s", g.s.Order.Name(ordinal)))
	}
	g.s.Event(ctx, network.Warning, "ResyncRefused", title+" keeps its chain data: "+step.Line(cause))
	var err error
	if g.pending(ordinal).JailHeight > 0 { // it was signing
		err = g.proveAsRestart(ctx, ordinal, false)
	} else {
		err = g.drop(ctx, ordinal)
	}
	return errors.Join(err, fault.New(fault.CodeOf(cause), "the resync of %s %w, and its chain data and signing state are unchanged", title, ErrRolledBack).Because("%w", cause))
}

func (g *Gate) replacerOf(ordinal int) replacer {
	if g.pending(ordinal).Resync.Home != "" {
		return &jobReplacer{g, ordinal}
	}
	return &nodeReplacer{g, ordinal}
}

// finishResync continues the resync of an earlier run. It leaves alone a ready pod that the run has
// not deleted: the checks that the chain can spare it are out of date.
func (g *Gate) finishResync(ctx context.Context, ordinal int, unit workload.Unit) error {
	if !untouched(unit, g.pending(ordinal)) || !workload.Ready(unit.Pod) || !unit.Asked {
		return g.Resync(ctx, ordinal)
	}
	if err := g.replacerOf(ordinal).withdraw(ctx, false); err != nil {
		return err
	}
	g.s.Event(ctx, network.Warning, "ResyncAbandoned", "a run ended before it stopped "+g.s.Order.Title(ordinal)+", which keeps its chain data")
	return g.drop(ctx, ordinal)
}

// proveAsRestart turns a Resync transition into a Restart transition, and concludes it.
func (g *Gate) proveAsRestart(ctx context.Context, ordinal int, synced bool) error {
	err := g.Record(ctx, func(n *v1alpha1.ValidatorNetwork) {
		t := network.Transition(n, ordinal)
		t.Kind, t.Resync, t.MinSigningHeight, t.JailHeight, t.NoRollback = v1alpha1.TransitionRestart, nil, 0, 0, true
		t.FromRevision = t.ToRevision
		network.SetTransition(n, ordinal, t)
		if p, err := plan.Recorded(n.Status.LastOperation); err == nil && synced && p.Resyncing != nil && p.Subject(g.s.Order) == ordinal {
			p.Resyncing.Synced = true
			text, _ := json.Marshal(p) // it was just decoded
			network.Planned(n, g.s.Common.RunUID, string(text))
		}
	})
	if err != nil {
		return err
	}
	return g.conclude(ctx, workload.Wanted{ordinal}, nil)
}

// request returns what the node, or the Job, is asked to do.
func (g *Gate) request(ordinal int) nodeapi.Resync {
	t := g.pending(ordinal)
	r := nodeapi.Resync{ID: t.Resync.ID, Snapshot: t.Resync.Snapshot, SHA256: t.Resync.SHA256, KeepOld: t.Resync.KeepOld, MinSigningHeight: t.MinSigningHeight}
	if upgrades := g.s.Network.Status.Upgrades; len(upgrades) > 0 {
		r.UpgradeHeight = upgrades[0].Height
	}
	return r
}

// refusal is the error for a request that the node or the Job has refused.
func refusal(report *nodeapi.Sync) error {
	if report.DataLost {
		return fault.New(fault.Refused, "the previous chain data is already deleted: %s", report.Detail)
	}
	return intactError{fault.New(fault.Refused, "%s", report.Detail)}
}

// progress is the result of one poll of a resync.
type progress struct {
	done    bool
	failure error  // ends the wait
	waiting string // for users
	mark    string // changes whenever the work advances
	// abortable is true while the previous data is on the volume.
	abortable bool
}

// reported returns the progress that the last report on a request shows.
func reported(id string, report *nodeapi.Sync) progress {
	switch {
	case report == nil || report.ID != id:
		return progress{waiting: "the first report on the request"}
	case report.Phase == nodeapi.Refused:
		return progress{failure: refusal(report)}
	}
	return progress{
		done: report.Phase == nodeapi.Replaced, waiting: report.Detail, mark: fmt.Sprint(report.Phase, report.Detail, report.Bytes),
		abortable: !report.DataLost && (report.Phase == nodeapi.WaitingForSnapshot || report.Phase == nodeapi.Downloading),
	}
}

// longestResync matches the deadline of a run. ReadyTimeout bounds only the time without progress.
const longestResync = 24 * time.Hour

// follow polls a validator's resync for as long as it advances. poll gets no census if none is possible.
func (g *Gate) follow(ctx context.Context, ordinal int, what string, poll func(context.Context, workload.Unit, *census.Census) (progress, error)) error {
	pods, advanced := NewProof(g.s, g.patience), time.Now()
	var p progress
	var mark string
	err := g.s.WaitBlocks(ctx, what, step.Limit{Floor: longestResync}, g.patience.ReadyPoll, func(ctx context.Context, pulse *step.Pulse) (bool, string, error) {
		u, err := g.s.Workload.List(ctx)
		if err != nil {
			return false, "", err
		}
		c, _ := g.Census(ctx, ordinal) // the replacement needs no chain
		t, unit := g.pending(ordinal), u.Each[ordinal]
		if p, err = poll(ctx, unit, c); err != nil {
			return false, "", err
		}
		stuck := pods.Watch(ctx, u, workload.Wanted{ordinal})
		if trouble := pods.Trouble(ordinal); trouble != "" { // a node that starts over reports new progress each time
			p.waiting = trouble
		} else if p.mark != mark {
			mark, advanced = p.mark, time.Now()
		}
		switch lost := unreachable(unit.Pod, g.s.Now()); {
		case p.done || p.failure != nil:
		case g.strayed(ordinal, unit):
			p.failure = errStrayed
		case lost != nil:
			p.failure = fault.New(fault.TimedOut, "%w: %w", errInconclusive, lost)
		case g.upgradeWaits(ctx, pulse):
			p.failure = fault.New(fault.TimedOut, "%w: the chain is halted, and an upgrade is pending", errInconclusive)
		case p.abortable && c != nil && g.jailIsNear(c, c.Get(ordinal), t) && !control.Disabled("resync-deadline"):
			p.failure = intactError{fault.New(fault.TimedOut, "%w%s: %s", errTooSlow, remaining(t, c.Height), p.waiting).
				Hint("use a faster source, or replace the validator: kubectl rollcall replace %s", g.s.Order.Name(ordinal))}
		case stuck != nil:
			p.failure = stuck
		case time.Since(advanced) > g.patience.ReadyTimeout:
			p.failure = fault.New(fault.TimedOut, "no progress for %s", g.patience.ReadyTimeout).Because("%s", p.waiting)
		}
		if c != nil {
			p.waiting += remaining(t, c.Height)
		}
		return p.done || p.failure != nil, p.waiting, nil
	})
	switch {
	case err != nil:
		return err
	case !errors.Is(p.failure, errStrayed):
		return p.failure
	}
	if err := g.restoreRevision(ctx, ordinal); err != nil {
		return err
	}
	return g.follow(ctx, ordinal, what, poll)
}

// awaitSync waits until a validator's node has caught up with its new data.
func (g *Gate) awaitSync(ctx context.Context, ordinal int) error {
	least := int64(math.MaxInt64)
	return g.follow(ctx, ordinal, g.s.Order.Title(ordinal)+" to catch up", func(_ context.Context, unit workload.Unit, c *census.Census) (progress, error) {
		if c == nil {
			return progress{waiting: "a node that reports the chain's state", mark: fmt.Sprint(least)}, nil
		}
		v := c.Get(ordinal)
		if v.Node != nil { // a node that is slower than the chain never catches up
			least = min(least, c.Height-v.Node.Height)
		}
		p := progress{waiting: "its pod to be ready", mark: fmt.Sprint(least)}
		// In a large network a census does not query every member's node.
		if synced, why := c.Synced(v); !synced && (v.Member == nil || v.Node != nil || v.NodeErr != nil) {
			p.waiting = "its node, which " + why
		} else {
			p.done = workload.Ready(unit.Pod) && string(unit.Pod.UID) != g.pending(ordinal).Pod
		}
		return p, nil
	})
}
