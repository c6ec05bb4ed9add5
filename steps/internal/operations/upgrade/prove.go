package upgrade

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// prove checks that the upgraded nodes work: validators must sign above the height, and other nodes must sync. Such
// a node is then proven. Once the chain runs, the wait for nodes that are behind or crash (stragglers) is short.
func (w *waiter) prove(ctx context.Context, f *Facts, behind roster.Ordinals) (_ step.Outcome, err error) {
	upgraded := slices.DeleteFunc(w.scope.Without(behind), func(o int) bool { return !f.Units.Each[o].Asked })
	subjects := slices.DeleteFunc(slices.Clone(upgraded), func(o int) bool { return w.late && !w.pending(o) && w.replaced[o] == 0 })
	stuck := w.proof.Watch(ctx, f.Units, subjects)
	c, err := w.gate.Census(ctx)
	if err != nil && !fault.Is(err, fault.Transient) && stuck == nil {
		return step.Outcome{}, err
	}
	halted := err != nil || c.Height <= w.record.Height+1
	note := w.gate.Reconnect(ctx, f.Units, transitions(w.s.Network), w.stopped && !f.Outside, w.effects)
	if halted {
		halt := w.whileHalted(ctx, f, subjects, w.gate.Reconnecting())
		return step.Outcome{Waiting: joinNotes(halt.Waiting, note), Failure: cmp.Or(stuck, halt.Failure)}, nil
	}
	w.haltedSince, w.haltCause = time.Time{}, census.Diagnosis{}
	w.next.release = slices.DeleteFunc(behind.Without(w.released), func(o int) bool { return !w.handovers.AwaitsRelease(o, f.Units.Each[o]) })
	if len(w.next.release) > 0 {
		return step.Done(), nil
	}
	done, waiting := w.countSignatures(ctx, c, f, subjects, behind)
	if err := w.confirm(ctx, c, subjects.Without(w.next.unproven)); err != nil {
		return w.failOn(err)
	}
	w.counted = w.next
	return step.DoneIf(done, joinNotes(waiting, note)), nil
}

// confirm checks that the proven nodes are on the same chain as before the upgrade, and that this chain has applied it.
func (w *waiter) confirm(ctx context.Context, c *census.Census, proven roster.Ordinals) error {
	for _, o := range proven {
		if err := w.gate.Baselines.CompareChain(ctx, c, o); err != nil {
			return err
		}
	}
	if w.confirmed || w.next.signing == 0 && !w.next.done {
		return nil
	}
	err := confirmApplied(ctx, w.s, c, &w.record)
	w.confirmed = err == nil
	return err
}

// failOn ends the wait for an error that no further poll can change.
func (w *waiter) failOn(err error) (step.Outcome, error) {
	if errors.Is(err, errNotApplied) {
		return step.Failed(err), nil
	}
	return w.gate.Baselines.Outcome(err)
}

// dataLossRemedy returns the advice for an error that shows a loss of chain data or a different chain history. It is
// empty for any other error.
func (d *deployment) dataLossRemedy(err error) remedy.Advice {
	if errors.Is(err, errNotApplied) {
		return gate.OtherHistoryAdvice
	}
	return d.gate.Baselines.Remedy(err)
}

// countSignatures sorts the nodes of a running chain into proven and unproven ones. It reports whether the wait is
// over, and otherwise what it is waiting for.
func (w *waiter) countSignatures(
	ctx context.Context, c *census.Census, f *Facts, subjects, behind roster.Ordinals,
) (done bool, waiting string) {
	w.next.unproven, w.next.missed = behind, w.describe(f, slices.DeleteFunc(slices.Clone(behind), func(o int) bool {
		return w.late || !w.isRequired(o)
	}))
	all, mayBeStarting := w.describe(f, behind), false
	w.proof.Observe(ctx, c, subjects, w.gate.Pending)
	for _, o := range subjects {
		v := c.Get(o)
		missing := w.proof.Missing(c, o, "", w.record.Height)
		if v == nil || v.Member == nil {
			w.unbonded = w.unbonded.And(roster.Ordinals{o})
		}
		if unit := c.Units.Each[o]; missing == "" && w.needsNewBinary(o, unit) {
			missing = "to get the new binary"
		}
		if missing == "" {
			if v != nil && v.Member != nil && !roster.IsFurther(o) {
				w.next.signing++
			}
			continue
		}
		all, w.next.unproven = append(all, c.Title(o)+" "+missing), w.next.unproven.And(roster.Ordinals{o})
		if w.isRequired(o) {
			w.next.missed = append(w.next.missed, all[len(all)-1])
		}
		if w.leftAtHeight(c, f, o) {
			w.next.stuck = append(w.next.stuck, o)
		} else if w.mayBeMigrating(ctx, f, o) {
			mayBeStarting = true
		}
	}
	if mayBeStarting {
		w.stragglersSince = time.Time{}
	} else if w.stragglersSince.IsZero() {
		w.stragglersSince, w.stragglersSinceHeight = time.Now(), c.Height
	}
	overdue := !mayBeStarting && w.waitedEnough(c)
	w.next.done = overdue || len(all) == len(behind) && !w.awaitsAny(f, behind)
	return w.next.done, fault.Several(all)
}

// awaitsAny reports whether a node below the height is worth a short wait. A follower (a node without a validator)
// that has missed the last block halts once it has dialed its restarted peers. Reconcile later upgrades a follower
// that is down or far behind.
func (w *waiter) awaitsAny(f *Facts, behind roster.Ordinals) bool {
	return !w.late && slices.ContainsFunc(behind, func(o int) bool {
		blocksBehind := w.record.Height - f.Nodes[o].Height
		return !roster.IsFollower(o) || 0 < blocksBehind && blocksBehind <= census.Window
	})
}

// othersSign reports whether upgraded validators have just been seen to sign on a running chain.
func (w *waiter) othersSign() bool {
	return w.counted.signing > 0 && w.gate.Observed(w.gate.Patience.ReadyPoll) && !w.gate.Last.Halted()
}

// waitedEnough reports whether the wait for stragglers ends.
func (w *waiter) waitedEnough(c *census.Census) bool {
	blocked := slices.ContainsFunc(network.InTransition(w.s.Network), func(o int) bool { return w.needsAnotherRun(c, o) })
	return blocked || time.Since(w.stragglersSince) >= w.stragglers.Floor && c.Height-w.stragglersSinceHeight >= w.stragglers.Blocks
}

// needsAnotherRun reports whether a validator misses blocks until another operation's unfinished work is completed.
// The run that completes it needs the lock before the validator is jailed.
func (w *waiter) needsAnotherRun(c *census.Census, ordinal int) bool {
	t, v, unit := w.gate.Pending(ordinal), c.Get(ordinal), c.Units.Each[ordinal]
	switch {
	case t.Stalled != "" || v == nil || v.Member == nil:
	case t.ToCluster != "": // only the move to another cluster may approve the key in the Secret
		return w.withheld[ordinal] != ""
	case t.Kind == v1alpha1.TransitionRotate:
		runsNewKey := v.Node != nil && v.Node.Address == t.ToKey
		return !t.RemoteSigner && runsNewKey && v.Identity.Address != t.ToKey
	case transition.Of(t).Trial:
		canRollBack := transition.Revertible(t) && !c.Units.Shared(ordinal)
		return canRollBack && unit.Revision == t.ToRevision && workload.CrashLooping(unit.Pod)
	}
	return w.stoppedForResync(ordinal, unit)
}

// mayBeMigrating reports whether an unproven validator is worth the full wait. A migration may take
// long, but a crash or a missing signer needs a user.
func (w *waiter) mayBeMigrating(ctx context.Context, f *Facts, ordinal int) bool {
	if n, responds := f.Nodes[ordinal]; roster.IsFollower(ordinal) && responds && n.Peers == 0 {
		return w.gate.Reconnecting()
	}
	otherTransition := network.Transition(w.s.Network, ordinal) != nil && !w.pending(ordinal)
	if w.proof.Trouble(ordinal) != "" || otherTransition {
		return false
	}
	required := w.isRequired(ordinal) || gate.Arriving(w.s, ordinal)
	return required && !w.waitsForNoSigner(ctx, ordinal, f.Units.Each[ordinal].Pod)
}
