package transition

import (
	"context"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file handles transitions that an upgrade's height overtakes. Their nodes are down and below
// the height, and must reach it with the previous binary before the upgrade can replace their pods.

// upgradeWaits reports whether the chain is halted and an upgrade may need the lock to resume it.
func (g *Gate) upgradeWaits(ctx context.Context, pulse *step.Pulse) bool {
	if !pulse.HaltSuspected() {
		return false
	}
	n, err := g.s.Store.Get(ctx)
	return err == nil && len(plan.FutureUpgrades(n)) > 0
}

// successorLimit bounds how long a rollback may delay an upgrade.
const successorLimit = time.Minute

// RevertFailedTrials rolls back the restarts whose new pods cannot start, and waits until the next
// pods exist. It must precede an upgrade's first effect, which makes the previous revision
// unreachable. It returns only errors that end the run: the chain needs the upgrade regardless.
func (g *Gate) RevertFailedTrials(ctx context.Context, upgrade v1alpha1.UpgradeSpec) error {
	u, err := g.Units(ctx)
	if err != nil {
		return err
	}
	var trials, failed roster.Ordinals
	for _, o := range network.InTransition(g.s.Network) {
		t, unit := g.pending(o), u.Each[o]
		switch {
		case t.Stalled != "" || workload.Ready(unit.Pod) || control.Disabled("rollback-before-upgrade"):
		case upgrade.Image == "" && (unit.Current == "" || unit.Override != ""): // a rollback would overwrite the staged template
		case t.Kind == v1alpha1.TransitionRollback:
			failed = append(failed, o)
		case t.Kind == v1alpha1.TransitionRestart && revertible(t) && unit.Revision == t.ToRevision && workload.Trouble(unit.Pod) != "":
			trials, failed = append(trials, o), append(failed, o)
		}
	}
	if len(failed) == 0 {
		return nil
	}
	g.s.Event(ctx, network.Warning, "PutBack", g.names(failed)+" is rolled back before the upgrade, because its new pod cannot start")
	if err = g.noteFailure(ctx, trials, trials); err == nil {
		err = g.revert(ctx, failed)
	}
	if err == nil {
		err = g.s.Wait(ctx, "pods with the previous revision", successorLimit, 500*time.Millisecond, func(ctx context.Context) (bool, string, error) {
			u, err := g.s.Workload.List(ctx)
			return err == nil && !slices.ContainsFunc(failed, func(o int) bool { return u.Each[o].Revision != g.pending(o).ToRevision }), g.names(failed), err
		})
	}
	return g.tolerate(ctx, err, "the rollback of "+g.names(failed))
}

// AwaitsRelease reports whether a handover has removed a validator's key from its pod, and has not
// requested the new signer yet. Such a node does not sync.
func (g *Gate) AwaitsRelease(ordinal int, unit workload.Unit) bool {
	t := g.pending(ordinal)
	return t != nil && t.Kind == v1alpha1.TransitionHandover && t.Side != plan.In && t.Stalled == "" && t.MinSigningHeight == 0 && !untouched(unit, t) &&
		!control.Disabled("handover-in-upgrade")
}

// ResumeRelease continues such a handover until the new signer may start. It returns only errors
// that end the run.
func (g *Gate) ResumeRelease(ctx context.Context, ordinal int) error {
	_, err := g.ReleaseKey(ctx, ordinal, releaseLimit, func(*v1alpha1.ValidatorNetwork, int64) {})
	return g.tolerate(ctx, err, "the handover of "+g.s.Order.Name(ordinal))
}

// tolerate logs the failure of work that a later run can repeat, and returns any other error.
func (g *Gate) tolerate(ctx context.Context, err error, work string) error {
	if err == nil || ctx.Err() != nil || fault.Is(err, fault.LockLost) || fault.Is(err, fault.Transient) {
		return err
	}
	g.s.Log.Warn(work+" is unfinished", "error", step.Line(err))
	return nil
}
