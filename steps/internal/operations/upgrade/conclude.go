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

// This file ends an upgrade, with success or with advice for the user. For each replaced pod, the ValidatorNetwork's
// status has a transition (a record of unfinished work) until the node is verified: it signs, or has synced, with the
// new binary. A transition that cannot continue without a user is marked as stalled. Reconcile is the periodic repair
// run.

// finish marks the upgrade as applied, and removes the transitions of the verified nodes. It fails if a required
// validator is unverified.
func (run *deployment) finish(ctx context.Context, last action) (outcome, error) {
	run.record.Applied = true
	err := run.gate.Record(ctx, func(vnet *v1alpha1.ValidatorNetwork) {
		if run.record.Name != "" {
			network.SetUpgradeRecord(vnet, run.record)
		}
		// Iterate over the status rather than over targetNodes, which lacks a validator that a scale-down has removed
		// meanwhile.
		for _, ordinal := range transitions(vnet).Without(last.unproven) {
			network.CompleteTransition(vnet, last.units, ordinal)
		}
		for _, ordinal := range transitions(vnet) {
			if snapshot := run.gate.Last; snapshot != nil && plan.Obsolete(snapshot, ordinal, network.Transition(vnet, ordinal)) {
				network.SetTransition(vnet, ordinal, nil)
			}
		}
	})
	if err == nil {
		err = run.gate.ReconnectOthers(ctx)
	}
	if err == nil {
		_, err = run.gate.Pause(ctx)
	}
	if err != nil {
		return outcome{}, err
	}
	result := outcome{Upgrade: run.upgrade(), Signing: last.signing, Replaced: len(run.replaced),
		Behind: last.unproven, Skipped: run.record.Skipped}
	if len(last.unproven) == 0 {
		return result, nil
	}
	if len(last.missed) == 0 {
		notSyncedErr := fault.New(fault.TimedOut, "the node of %s has not synced with the new binary above height %d",
			run.gate.Names(last.unproven), run.record.Height).
			Hint("%s", plan.UpgradeRemedy(run.s.Network, run.s.Order, last.unproven[0]))
		// The status write has failed.
		if err := run.gate.Stall(ctx, run.stallable(last.unproven), notSyncedErr); !errors.Is(err, notSyncedErr) {
			return result, err
		}
		return result, nil
	}
	timeoutErr := fault.New(fault.TimedOut, "upgrade %q is applied at height %d, but the run timed out waiting for %s",
		run.record.Name, run.record.Height, fault.Several(last.missed)).Hint("%s", run.stragglerHint(ctx, last))
	// Only some of these nodes can be marked as stalled, because a node below the height has no transition.
	return result, run.gate.Stall(ctx, run.stallable(last.unproven),
		fault.About(timeoutErr, fault.Subject{Validators: run.s.Order.Names(last.unproven)}))
}

// lateNodeAdvice returns the advice for the first required validator that an applied upgrade has left behind.
func (run *deployment) stragglerHint(ctx context.Context, last action) remedy.Advice {
	ordinal := last.unproven[max(0, slices.IndexFunc(last.unproven, run.isRequired))]
	// Prefer a node with a transition, because a stalled transition blocks the repair of every other node.
	if stalled := run.stallable(last.unproven); slices.ContainsFunc(stalled, run.isRequired) {
		ordinal = stalled[slices.IndexFunc(stalled, run.isRequired)]
	}
	advice := remedy.New("if that node cannot reach the height, run %s; otherwise %s, and once it halts there, reconcile upgrades it, or run: %s",
		remedy.Resync(run.s.Order.Name(ordinal)), remedy.FixNode.As("fix it"), remedy.Upgrade())
	switch pendingWork, pod := run.gate.Pending(ordinal), last.units.Each[ordinal].Pod; {
	case run.unknown.Has(ordinal):
		advice = remedy.New("when that cluster responds, reconcile upgrades its nodes, or run: %s", remedy.Upgrade())
	case pendingWork.AwaitsRelease() && pendingWork.Stalled != "":
		advice = remedy.New("its node has no signer until its handover continues: %s", network.Advice(run.s.Network, pendingWork.Stalled))
	case workload.FailedPull(pod) != "":
		advice = remedy.New("%s; reconcile then completes the upgrade, or run: %s",
			workload.PullRemedy(workload.FailedPull(pod)), remedy.Upgrade())
	case last.stuck.Has(ordinal):
		advice = cmp.Or(run.cutOffHint(ctx),
			remedy.New("its node has the new binary, but stays at the height; check its log, and if its app hash differs, replace its data: %s",
				remedy.Resync(run.s.Order.Name(ordinal))))
	case !run.pending(ordinal) && workload.LastExit(pod) != nil && !workload.Ready(pod): // repeating the upgrade would not help
		advice = cmp.Or(run.keyHint(ctx, last.unproven),
			remedy.New("its node fails below the height; %s, and reconcile upgrades it, or replace its data: %s",
				remedy.FixNode.As("fix the cause"), remedy.Resync(run.s.Order.Name(ordinal))))
	case run.pending(ordinal):
		advice = cmp.Or(run.keyHint(ctx, last.unproven),
			remedy.New("its pod was replaced, and reconcile proves it once it works; if its log shows damaged data, run %s; otherwise %s, and run: %s",
				remedy.Resync(run.s.Order.Name(ordinal)), remedy.FixNode.As("fix the cause"), remedy.Upgrade()))
	default:
		advice = cmp.Or(run.keyHint(ctx, last.unproven), advice)
	}
	return advice
}

// stallableNodes returns the given nodes that have a transition of this upgrade, and whose Kubernetes cluster is
// reachable.
func (run *deployment) stallable(ordinals roster.Ordinals) roster.Ordinals {
	return slices.DeleteFunc(slices.Clone(ordinals), func(o int) bool { return !run.pending(o) || run.unknown.Has(o) })
}

// handleFailure marks the transitions of an upgrade that has timed out as stalled, and adds advice to the error.
// Without the mark, reconcile would take the network's lock again and again for an upgrade that needs a user.
func (run *deployment) fail(ctx context.Context, cause error) error {
	if !fault.Is(cause, fault.TimedOut) || ctx.Err() != nil {
		return cause
	}
	if advice := run.dataLossRemedy(cause); !advice.Empty() {
		return run.gate.Stall(ctx, run.stallable(run.scope), fault.New(fault.TimedOut, "%s has stopped: %w",
			Describe(run.record.Name, run.record.Height), cause).Hint("%s", advice))
	}
	if !run.started && len(run.overtaken) > 0 { // another run would only wait again
		cause = fault.New(fault.TimedOut, "%w", cause).
			Hint("%s; reconcile upgrades it once it halts; if it makes no progress, restart it: %s",
				remedy.FixNode.As("check its node's log and peers"), remedy.Roll(run.s.Order.Name(run.overtaken[0])))
	}
	if err := run.closePassed(ctx); err != nil || !run.started {
		return cmp.Or(err, cause)
	}
	nextStep := remedy.New("nothing is rolled back, because the previous binary cannot continue; %s and run %s, or, if the image is wrong: %s",
		remedy.FixNode.As("fix the cause"), remedy.Upgrade(), remedy.UpgradeTo("IMAGE"))
	switch {
	case errors.Is(cause, errReverted):
		nextStep = remedy.New("suspend that tool, or %s; then run: %s", hazard.SelfHealAdvice, remedy.Upgrade())
	case run.doubleSignCheck:
		nextStep = remedy.New("set double_sign_check_height to 0 in the nodes' settings, then run: %s", remedy.Upgrade())
	case run.haltCause.Cause == census.CausePeersFailed:
		nextStep = run.haltCause.Next()
	case run.haltedLater():
		nextStep = cmp.Or(run.keyHint(ctx, run.scope),
			remedy.New("the chain has passed the upgrade and halted later; find the cause with: %s",
				remedy.Doctor()))
	case run.haltCause.Cause == census.CauseNoPeers:
		nextStep = cmp.Or(run.keyHint(ctx, run.scope),
			remedy.New("if the validators have sentries, those need the new binary too; %s", nextStep))
	default:
		nextStep = cmp.Or(run.keyHint(ctx, run.scope), nextStep)
	}
	return run.gate.Stall(ctx, run.stallable(run.scope),
		fault.New(fault.TimedOut, "after upgrade %q at height %d", run.record.Name, run.record.Height).
			Wrap(cause).Hint("%s", nextStep))
}

// hasHaltedAfterUpgrade reports whether the chain has halted well above the upgrade's height. Repeating the upgrade
// would not help then.
func (run *deployment) haltedLater() bool {
	snapshot := run.gate.Last
	return snapshot != nil && snapshot.Halted() && run.head > run.record.Height+census.Window
}

// markAppliedIfPassed marks the newest started upgrade as applied if the chain has passed its height. A later halt has
// another cause and needs the recover command, which refuses to run while an upgrade is not applied.
func (run *deployment) closePassed(ctx context.Context) error {
	if snapshot := run.gate.Last; snapshot != nil && len(snapshot.Observers()) > 0 {
		run.head = max(run.head, snapshot.Height)
	}
	started := run.s.Network.Status.Upgrades
	margin := int64(census.Window)
	if !run.started { // this run is for a later upgrade, and no other run would mark the earlier upgrade
		margin = 1
	}
	if len(started) == 0 || started[0].Applied || run.head <= started[0].Height+margin {
		return nil
	}
	previous := *started[0].DeepCopy()
	// Ignore every error except errNotApplied. If all nodes have failed since the upgrade, no query can succeed, but
	// the recover command still needs the mark.
	if errors.Is(confirmApplied(ctx, run.s, run.gate.Last, &previous), errNotApplied) && run.gate.Last.Height > previous.Height {
		return nil
	}
	previous.Applied = true
	return run.gate.Record(ctx, func(vnet *v1alpha1.ValidatorNetwork) { network.SetUpgradeRecord(vnet, previous) })
}

// isRequired reports whether the upgrade fails unless this node is verified. A validator whose key has moved to another
// network is not required. A follower (a non-validator node) is required once the upgrade has replaced its pod.
func (run *deployment) isRequired(ordinal int) bool {
	if roster.IsFollower(ordinal) {
		return run.pending(ordinal)
	}
	member := network.Entry(run.s.Network, ordinal)
	if member != nil && chain.Status(member.State) == chain.Bonded && run.replaced[ordinal] > 0 {
		return true // even if its removal has begun
	}
	return run.s.WantedNodes().Has(ordinal) && (member == nil || chain.Status(member.State) != chain.Moved)
}
