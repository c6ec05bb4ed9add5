package upgrade

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file ends an upgrade. Each replaced pod has a transition in the status until its node is proven: it signs, or
// has synced, with the new binary. A transition that needs a user is marked as stalled.

// finish marks the upgrade as applied, and removes the transitions of the proven nodes. It fails if a required
// validator is not proven.
func (d *deployment) finish(ctx context.Context, last action) (outcome, error) {
	d.record.Applied = true
	err := d.gate.Record(ctx, func(n *v1alpha1.ValidatorNetwork) {
		if d.record.Name != "" {
			network.SetUpgradeRecord(n, d.record)
		}
		// A validator that a scale-down has removed since is no longer in the scope.
		for _, o := range transitions(n).Without(last.unproven) {
			network.CompleteTransition(n, last.units, o)
		}
		for _, o := range transitions(n) {
			if c := d.gate.Last; c != nil && plan.Obsolete(c, o, network.Transition(n, o)) {
				network.SetTransition(n, o, nil)
			}
		}
	})
	if err == nil {
		err = d.gate.ReconnectOthers(ctx)
	}
	if err == nil {
		_, err = d.gate.Pause(ctx)
	}
	if err != nil {
		return outcome{}, err
	}
	out := outcome{Upgrade: d.upgrade(), Signing: last.signing, Replaced: len(d.replaced), Behind: last.unproven, Skipped: d.record.Skipped}
	if len(last.unproven) == 0 {
		return out, nil
	}
	if len(last.missed) == 0 {
		behind := fault.New(fault.TimedOut, "the node of %s has not synced with the new binary above height %d",
			d.gate.Names(last.unproven), d.record.Height).Hint("%s", plan.UpgradeRemedy(d.s.Network, d.s.Order, last.unproven[0]))
		if err := d.gate.Stall(ctx, d.stallable(last.unproven), behind); !errors.Is(err, behind) { // the status write has failed
			return out, err
		}
		return out, nil
	}
	missed := fault.New(fault.TimedOut, "upgrade %q is applied at height %d, but the run timed out waiting for %s",
		d.record.Name, d.record.Height, fault.Several(last.missed)).Hint("%s", d.stragglerHint(ctx, last))
	// A node below the height has no transition.
	return out, d.gate.Stall(ctx, d.stallable(last.unproven), fault.About(missed, fault.Subject{Validators: d.s.Order.Names(last.unproven)}))
}

// stragglerHint returns the advice for the first required validator that an applied upgrade has left behind.
func (d *deployment) stragglerHint(ctx context.Context, last action) remedy.Advice {
	first := last.unproven[max(0, slices.IndexFunc(last.unproven, d.isRequired))]
	// Prefer a node with a transition, because that would block the repair of any other node.
	if stalled := d.stallable(last.unproven); slices.ContainsFunc(stalled, d.isRequired) {
		first = stalled[slices.IndexFunc(stalled, d.isRequired)]
	}
	hint := remedy.New("if that node cannot reach the height, run %s; otherwise %s, and once it halts there, reconcile upgrades it, or run: %s",
		remedy.Resync(d.s.Order.Name(first)), remedy.FixNode.As("fix it"), remedy.Upgrade())
	switch t, pod := d.gate.Pending(first), last.units.Each[first].Pod; {
	case d.unknown.Has(first):
		hint = remedy.New("when that cluster responds, reconcile upgrades its nodes, or run: %s", remedy.Upgrade())
	case t.AwaitsRelease() && t.Stalled != "":
		hint = remedy.New("its node has no signer until its handover continues: %s", network.Advice(d.s.Network, t.Stalled))
	case workload.FailedPull(pod) != "":
		hint = remedy.New("%s; reconcile then completes the upgrade, or run: %s",
			workload.PullRemedy(workload.FailedPull(pod)), remedy.Upgrade())
	case last.stuck.Has(first):
		hint = cmp.Or(d.cutOffHint(ctx),
			remedy.New("its node has the new binary, but stays at the height; check its log, and if its app hash differs, replace its data: %s",
				remedy.Resync(d.s.Order.Name(first))))
	case !d.pending(first) && workload.LastExit(pod) != nil && !workload.Ready(pod): // repeating the upgrade would not help
		hint = cmp.Or(d.keyHint(ctx, last.unproven), remedy.New("its node fails below the height; %s, and reconcile upgrades it, or replace its data: %s",
			remedy.FixNode.As("fix the cause"), remedy.Resync(d.s.Order.Name(first))))
	case d.pending(first):
		hint = cmp.Or(d.keyHint(ctx, last.unproven),
			remedy.New("its pod was replaced, and reconcile proves it once it works; if its log shows damaged data, run %s; otherwise %s, and run: %s",
				remedy.Resync(d.s.Order.Name(first)), remedy.FixNode.As("fix the cause"), remedy.Upgrade()))
	default:
		hint = cmp.Or(d.keyHint(ctx, last.unproven), hint)
	}
	return hint
}

// stallable returns those of the nodes that have a transition of this upgrade, and whose cluster is reachable.
func (d *deployment) stallable(ordinals roster.Ordinals) roster.Ordinals {
	return slices.DeleteFunc(slices.Clone(ordinals), func(o int) bool { return !d.pending(o) || d.unknown.Has(o) })
}

// fail stalls the transitions of an upgrade that has timed out, so that reconcile does not hold
// the lock for it again and again.
func (d *deployment) fail(ctx context.Context, cause error) error {
	if !fault.Is(cause, fault.TimedOut) || ctx.Err() != nil {
		return cause
	}
	if advice := d.dataLossRemedy(cause); !advice.Empty() {
		return d.gate.Stall(ctx, d.stallable(d.scope), fault.New(fault.TimedOut, "%s has stopped: %w",
			Describe(d.record.Name, d.record.Height), cause).Hint("%s", advice))
	}
	if !d.started && len(d.overtaken) > 0 { // another run would only wait again
		cause = fault.New(fault.TimedOut, "%w", cause).
			Hint("%s; reconcile upgrades it once it halts; if it makes no progress, restart it: %s",
				remedy.FixNode.As("check its node's log and peers"), remedy.Roll(d.s.Order.Name(d.overtaken[0])))
	}
	if err := d.closePassed(ctx); err != nil || !d.started {
		return cmp.Or(err, cause)
	}
	hint := remedy.New("nothing is rolled back, because the previous binary cannot continue; %s and run %s, or, if the image is wrong: %s",
		remedy.FixNode.As("fix the cause"), remedy.Upgrade(), remedy.UpgradeTo("IMAGE"))
	switch {
	case errors.Is(cause, errReverted):
		hint = remedy.New("suspend that tool, or %s; then run: %s", hazard.SelfHealAdvice, remedy.Upgrade())
	case d.doubleSignCheck:
		hint = remedy.New("set double_sign_check_height to 0 in the nodes' settings, then run: %s", remedy.Upgrade())
	case d.haltCause.Cause == census.CausePeersFailed:
		hint = d.haltCause.Next()
	case d.haltedLater():
		hint = cmp.Or(d.keyHint(ctx, d.scope), remedy.New("the chain has passed the upgrade and halted later; find the cause with: %s",
			remedy.Doctor()))
	case d.haltCause.Cause == census.CauseNoPeers:
		hint = cmp.Or(d.keyHint(ctx, d.scope), remedy.New("if the validators have sentries, those need the new binary too; %s", hint))
	default:
		hint = cmp.Or(d.keyHint(ctx, d.scope), hint)
	}
	return d.gate.Stall(ctx, d.stallable(d.scope), fault.New(fault.TimedOut, "after upgrade %q at height %d", d.record.Name, d.record.Height).
		Wrap(cause).Hint("%s", hint))
}

// haltedLater reports whether the chain has halted well above the height, so that repeating the upgrade would not help.
func (d *deployment) haltedLater() bool {
	c := d.gate.Last
	return c != nil && c.Halted() && d.head > d.record.Height+census.Window
}

// closePassed marks the newest started upgrade as applied if the chain has passed it. A later halt has another
// cause, and the operation recover refuses to run while an upgrade is not applied.
func (d *deployment) closePassed(ctx context.Context) error {
	if c := d.gate.Last; c != nil && len(c.Observers()) > 0 {
		d.head = max(d.head, c.Height)
	}
	started := d.s.Network.Status.Upgrades
	margin := int64(census.Window)
	if !d.started { // this run is for a later upgrade, so no repetition of it would close the earlier one
		margin = 1
	}
	if len(started) == 0 || started[0].Applied || d.head <= started[0].Height+margin {
		return nil
	}
	previous := *started[0].DeepCopy()
	// Ignore other errors: if all nodes have failed since, none can respond, and their recovery needs this record.
	if errors.Is(confirmApplied(ctx, d.s, d.gate.Last, &previous), errNotApplied) && d.gate.Last.Height > previous.Height {
		return nil
	}
	previous.Applied = true
	return d.gate.Record(ctx, func(n *v1alpha1.ValidatorNetwork) { network.SetUpgradeRecord(n, previous) })
}

// isRequired reports whether the upgrade fails unless this node is proven. A validator whose key has moved to another
// network is not required. A follower (a node without a validator) is required once the upgrade has replaced its
// pod.
func (d *deployment) isRequired(ordinal int) bool {
	if roster.IsFollower(ordinal) {
		return d.pending(ordinal)
	}
	e := network.Entry(d.s.Network, ordinal)
	if e != nil && chain.Status(e.State) == chain.Bonded && d.replaced[ordinal] > 0 {
		return true // even if its removal has begun
	}
	return d.s.WantedNodes().Has(ordinal) && (e == nil || chain.Status(e.State) != chain.Moved)
}
