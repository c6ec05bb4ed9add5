package restart

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// ErrRolledBack is in the error of a restart whose new pod template was rolled back.
var ErrRolledBack = errors.New("was rolled back")

// Restart restarts a batch of validators that has passed the quorum check. It records each restart in the
// ValidatorNetwork's status (as a transition), replaces the pods, and waits until the new pods sign (the proof). A
// new revision that does not sign is rolled back.
//
// It skips validators whose deletion was delayed, for example by a network outage, because the quorum check may be
// outdated. more is nil unless the batch was chosen on a halted chain.
func (g *Runner) Restart(ctx context.Context, batch map[int]*v1alpha1.Transition, more MoreRestarts) (skipped roster.Ordinals, err error) {
	deleted, skipped, err := g.replacePods(ctx, batch, more != nil)
	if err != nil && gate.RefusalsIn(err) == nil || len(deleted) == 0 {
		return skipped, err
	}
	return skipped, cmp.Or(g.Conclude(ctx, deleted, more), err)
}

// MoreRestarts returns further restarts for a batch that began on a halted chain. Other nodes may fail only when the
// batch lets consensus advance, and the chain then produces no block without them. These restarts therefore join the
// batch while the chain is halted.
type MoreRestarts func(context.Context) (map[int]*v1alpha1.Transition, error)

// replacePods records the transitions of a batch, and deletes its pods. It skips the nodes whose checks have
// expired. halted is true if the batch is permitted only because the chain is halted.
func (g *Runner) replacePods(ctx context.Context, batch map[int]*v1alpha1.Transition, halted bool) (deleted, skipped roster.Ordinals, err error) {
	ordinals := roster.Ordinals(slices.Sorted(maps.Keys(batch)))
	if err := g.Begin(ctx, batch); err != nil {
		return nil, nil, err
	}
	g.s.Log.Info("restarting "+g.Names(ordinals), "revision", batch[ordinals[0]].ToRevision)
	request := gate.Request{Purpose: admission.Restart, Nodes: ordinals, Decided: g.Last.Taken}
	if halted {
		request.Resumed = g.Resumed(g.Last, ordinals)
	}
	err = g.Stop(ctx, request)
	if advice := g.Baselines.Remedy(err); !advice.Empty() { // the first node of a batch has failed
		skipped, dropErr := g.DropUntouched(ctx, ordinals)
		return nil, nil, cmp.Or(dropErr, g.Stall(ctx, ordinals.Without(skipped), fault.New(fault.TimedOut, "%w", err).Hint("%s", advice)))
	}
	if refused := gate.RefusalsIn(err); refused != nil || errors.Is(err, workload.ErrLate) {
		skipped, err = g.DropUntouched(ctx, ordinals)
		if !fault.Is(refused.Err(), fault.Transient) { // an unanswered check is repeated, like an outdated one
			err = cmp.Or(err, refused.Err())
		}
	}
	return ordinals.Without(skipped), skipped, err
}

// Conclude waits for the proof of validators whose pods were deleted. It rolls back those that fail, or marks them
// as stalled, which means that they need manual intervention. Then it reconnects validators that have lost their
// peers through the restart. more may be nil. It applies to the batch, and not to a rollback.
func (g *Runner) Conclude(ctx context.Context, ordinals roster.Ordinals, more MoreRestarts) error {
	var err error
	validators := roster.WithoutFollowers(ordinals)
	for _, group := range []roster.Ordinals{validators, ordinals.Without(validators)} { // a failed follower must not roll back a validator
		if len(group) > 0 && (err == nil || fault.Is(err, fault.TimedOut)) {
			err = cmp.Or(err, g.proveOrRevert(ctx, group, more))
		}
	}
	if err != nil && !errors.Is(err, ErrRolledBack) {
		return err
	}
	return cmp.Or(g.ReconnectOthers(ctx), err)
}

func (g *Runner) proveOrRevert(ctx context.Context, ordinals roster.Ordinals, more MoreRestarts) error {
	defer g.s.Focus(ordinals)()
	proven, left, cause := g.Prove(ctx, ordinals, ProofOptions{More: more})
	if ctx.Err() != nil || cause != nil && !fault.Is(cause, fault.TimedOut) {
		return cause // the next run continues
	}
	notTemplateFault := g.onlyUnscheduled(ctx, left)
	if notTemplateFault {
		cause = fault.New(fault.TimedOut, "%w: %w", errUnscheduled, cause)
	}
	if len(proven) > 0 {
		if err := g.Complete(ctx, proven, cause == nil || notTemplateFault || g.mustContinueRollout(cause)); err != nil {
			return err
		}
	}
	if len(left) == 0 {
		return cause
	}
	if errors.Is(cause, ErrInconclusive) {
		if suspect, err := g.mayHaveHalted(ctx, left); err != nil {
			return err
		} else if !suspect {
			return g.stallCutOff(ctx, left, cause)
		}
	}
	if errors.Is(cause, errSyncing) {
		return g.Stall(ctx, left, fault.New(fault.TimedOut, "%s is jailed and keeps its new pod", g.Names(left)).Wrap(cause).
			Hint("if the node makes no progress, check its log and its remote signer, if any; %s once the node is synced; follow it with: %s",
				remedy.Wait.As("reconcile completes the restart"), remedy.Status()))
	}
	switch restored, err := g.restoreStrayed(ctx, left); {
	case err != nil:
		return err
	case restored:
		return g.proveOrRevert(ctx, left, nil)
	}
	return g.revertOrStall(ctx, left, cause, notTemplateFault, more != nil)
}

// mustContinueRollout reports whether a revision must reach the other validators although a node has fallen back to
// its previous settings. That is the case if the revision removes a halt height, at which they would stop.
func (g *Runner) mustContinueRollout(cause error) bool {
	return errors.Is(cause, gate.ErrPreviousSettings) && g.Last != nil && plan.PendingHaltHeight(g.s.Network, g.Last, g.s.Wanted).Removes()
}

// restoreStrayed gives a pod its previous revision again if it got an edited template by accident during a key
// rotation or handover. Such a batch has only one validator.
func (g *Runner) restoreStrayed(ctx context.Context, failed roster.Ordinals) (restored bool, err error) {
	ordinal := failed[0]
	if t := g.Pending(ordinal); !transition.Of(t).ChangesKey || !transition.Revertible(t) {
		return false, nil
	}
	u, err := g.Units(ctx)
	if err != nil || !g.Strayed(ordinal, u.Each[ordinal]) {
		return false, err
	}
	if err := g.NoteFailure(ctx, u, failed, nil); err != nil {
		return false, err
	}
	return true, g.RestoreRevision(ctx, ordinal)
}

// revertOrStall rolls back the failed restarts that allow it, and stalls the others. notTemplateFault is true if the
// pods only failed to be scheduled. halted is true if the batch began on a halted chain.
func (g *Runner) revertOrStall(ctx context.Context, left roster.Ordinals, cause error, notTemplateFault, halted bool) error {
	u, err := g.Units(ctx)
	if err != nil {
		return err
	}
	var reverting, changed roster.Ordinals
	for _, o := range left {
		t := g.Pending(o)
		if transition.TriesRevision(t) && !g.addsProvenHaltHeight(ctx, u, o) {
			changed = append(changed, o)
			if why := g.rollbackObstacle(ctx, u, o, t); why != "" {
				cause = fault.New(fault.TimedOut, "%w; %s", cause, why)
			} else if transition.Revertible(t) && g.Facts(u).MayReturn(o, t.FromRevision) && !control.Disabled("rollback") {
				reverting = append(reverting, o)
			}
		}
	}
	bystanders, err := g.adoptBystanders(ctx, reverting)
	if err != nil {
		return err
	}
	reverting = reverting.And(bystanders)
	if notTemplateFault && len(bystanders) == 0 {
		changed = nil // the rollback only ensures that the pod has a proven revision once it is scheduled
	}
	if err := g.NoteFailure(ctx, u, changed, reverting); err != nil {
		return err
	}
	if len(reverting) > 0 {
		cause = g.RollBack(ctx, u, reverting, cause)
	}
	if stuck := left.Without(reverting); len(stuck) > 0 && ctx.Err() == nil {
		advice := g.remedy(ctx, stuck, cause)
		if halted {
			advice = remedy.New("%s; if the chain is still halted, find the cause with %s, then run: %s", advice, remedy.Doctor(), remedy.Recover())
		}
		return g.Stall(ctx, stuck, fault.New(fault.TimedOut, "%s %s after the restart, which cannot be undone%s",
			g.Names(stuck), g.Symptom(stuck, cause), g.jailStatus(stuck[0])).Wrap(cause).Hint("%s", advice))
	}
	return cause
}

// Complete removes proven transitions. clean is false when another validator of the batch failed,
// or a node refused its settings: reconcile must not roll out the revision then.
func (g *Runner) Complete(ctx context.Context, ordinals roster.Ordinals, clean bool) error {
	if g.Proven != nil {
		if err := g.Proven(ctx, ordinals); err != nil {
			return err
		}
	}
	err := g.Record(ctx, func(n *v1alpha1.ValidatorNetwork) {
		for _, o := range ordinals {
			switch t := network.Transition(n, o); {
			case !transition.TriesRevision(t):
			case !clean:
				network.FailRollout(n, t.ToRevision)
			case roster.IsFollower(o):
				network.ProveOnFollower(n, t.ToRevision)
			case network.Entry(n, o).Power > 0 && !g.outsideSet(o): // the recorded power may predate a jailing
				network.ProveRollout(n, t.ToRevision)
			}
			network.CompleteTransition(n, g.Last.Units, o)
		}
	})
	if err == nil && clean {
		result := " restarted and signing again"
		if slices.ContainsFunc(ordinals, g.outsideSet) {
			result = " restarted"
		}
		g.s.Event(ctx, network.Normal, "Restarted", g.Names(ordinals)+result)
	}
	return err
}

// outsideSet reports whether a validator is outside the consensus set. It cannot sign, so its node only has to sync.
func (g *Runner) outsideSet(ordinal int) bool {
	return g.Last != nil && g.Last.Get(ordinal) != nil && g.Last.Get(ordinal).Member == nil
}

// NoteFailure records the failed revisions and, in the same write, the rollbacks.
func (g *Runner) NoteFailure(ctx context.Context, u *workload.Units, changed, reverting roster.Ordinals) error {
	if len(changed)+len(reverting) == 0 {
		return nil
	}
	var failed []string
	for _, o := range changed {
		failed = append(failed, g.Facts(u).Change(o, g.Pending(o).ToRevision)...)
	}
	return g.Record(ctx, func(n *v1alpha1.ValidatorNetwork) {
		network.FailRollout(n, failed...)
		for _, o := range reverting {
			t := network.Transition(n, o)
			transition.Become(t, v1alpha1.TransitionRollback)
			network.SetTransition(n, o, t)
		}
	})
}
