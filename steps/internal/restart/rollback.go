package restart

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/sethvargo/go-retry"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// rollbackObstacle returns why the previous revision cannot run again; empty if no obstacle is known.
func (g *Runner) rollbackObstacle(ctx context.Context, u *workload.Units, ordinal int, t *v1alpha1.Transition) string {
	if !transition.Revertible(t) {
		return ""
	}
	if unit := u.Each[ordinal]; unit.Controller != "" && len(g.Facts(u).Return(ordinal, t.FromRevision)) > 0 {
		return "only " + unit.Controller + " can restore the pod template"
	}
	// An error of the check is ignored, because the rollback is still the validator's best chance.
	r, _ := g.s.Checks(u).Check(ctx, restartcheck.References, restartcheck.Restart{Ordinal: ordinal, Revision: t.FromRevision})
	if r.Verdict != restartcheck.Refused {
		return ""
	}
	return r.Message
}

// addsProvenHaltHeight reports whether a restart only sets a halt height with which another validator signs. The node
// then fails for another cause, and a rollback would let it pass the height with the previous binary.
func (g *Runner) addsProvenHaltHeight(ctx context.Context, u *workload.Units, ordinal int) bool {
	t, unit := g.Pending(ordinal), u.Each[ordinal]
	signsWithIt := func(v census.Validator) bool {
		return g.Pending(v.Ordinal) == nil && plan.Available(g.Last, v) && workload.HaltHeight(workload.NodeContainer(v.Pod)) == unit.HaltHeight
	}
	if unit.HaltHeight == 0 || unit.Revision != t.ToRevision {
		return false
	}
	if g.Last == nil || !slices.ContainsFunc(g.Last.Validators, signsWithIt) {
		return false
	}
	more, err := workload.DifferBesidesHaltHeight(ctx, g.s.ClientsOf(ordinal), t.FromRevision, t.ToRevision)
	return err == nil && !more
}

// rollbackAttempts bounds how often a pod may come back with the wrong revision.
const rollbackAttempts = 3

// RollBack restores the previous revision of validators whose rollback is recorded in the status. It always returns
// an error, which reports cause (why the restart failed) and whether the rollback worked.
func (g *Runner) RollBack(ctx context.Context, units *workload.Units, ordinals roster.Ordinals, cause error) error {
	all := g.Names(ordinals)
	for _, o := range ordinals {
		if u := g.Facts(units).Crosses(o, g.Pending(o).ToRevision); u != nil {
			return g.Stall(ctx, ordinals, fault.New(fault.TimedOut, "%s cannot be rolled back, because the previous revision predates upgrade %q",
				all, u.Name).Wrap(cause).
				Hint("%s", g.overtakenRemedy(o, u.Height)))
		}
	}
	g.s.Log.Warn("rolling back "+all, "error", cause, step.Returned)
	failed := ordinals
	if faulty := slices.DeleteFunc(slices.Clone(ordinals), g.works); len(faulty) > 0 {
		failed = faulty
	}
	proven, err := g.revertInTurn(ctx, units, ordinals)
	switch {
	case err == nil:
	case ctx.Err() != nil || fault.Is(err, fault.Transient) || fault.Is(err, fault.LockLost) ||
		fault.Is(err, fault.Refused):
		return err // the next run continues
	case errors.Is(err, ErrInconclusive):
		return g.stallCutOff(ctx, ordinals.Without(proven), err)
	case errors.Is(err, errWrongRevision) && g.mayStillAvoidJail(ordinals):
		return fault.New(fault.TimedOut, "%s keeps reverting the rollback of %s%s",
			units.Each[ordinals[0]].OtherWriter(), all, gate.Remaining(g.Pending(ordinals[0]), g.Last.Height)).
			Hint("suspend the tool that manages %s, or %s in its manifest; %s, which you can follow with: %s",
				g.s.Order.Workload(ordinals[0]), remedy.FixTemplate.As("revert the pod template"), remedy.Wait.As("reconcile continues the rollback"), remedy.Status())
	default:
		return g.stallRollback(ctx, ordinals, proven, err, cause)
	}
	if err := g.Complete(ctx, ordinals, false); err != nil {
		return err
	}
	if _, err := g.Pause(ctx); err != nil {
		return err
	}
	if errors.Is(cause, errUnscheduled) {
		g.s.Event(ctx, network.Warning, "Unscheduled", all+" keeps its previous revision: "+step.Line(cause))
		return fault.New(fault.TimedOut, "%s %w before the pod template was tried: %w", all, ErrRolledBack, cause).
			Hint("check that the pods can be scheduled, then run: %s%s", remedy.Roll(), g.unjailHint(ordinals))
	}
	g.s.Event(ctx, network.Warning, "PutBack", all+" was rolled back: "+step.Line(cause))
	hint := remedy.New("%s, then run: %s", remedy.FixTemplate.As("fix the pod template"), remedy.Roll())
	if repair := g.Baselines.Remedy(cause); !repair.Empty() {
		hint = remedy.New("%s; to continue afterwards, run: %s", repair, remedy.Roll())
	} else if errors.As(cause, new(outOfTimeError)) {
		hint = remedy.New("if the restart only needs longer, %s; otherwise %s", remedy.Field("raise", "spec.safety.restartSeconds"), hint)
	}
	and := " and"
	if len(ordinals) > 1 {
		and = ", and the batch of " + all
	}
	return fault.New(fault.TimedOut, "%s %s with the new pod template%s %w%s: %w",
		g.Names(failed), g.Symptom(failed, cause), and, ErrRolledBack, g.jailStatus(failed[0]), cause).
		Hint("%s%s", hint, g.unjailHint(ordinals))
}

// works reports whether a node of a failed batch signs from a pod that has shown no fault.
func (g *Runner) works(ordinal int) bool {
	if g.Last == nil || g.Last.Get(ordinal) == nil {
		return false
	}
	v := g.Last.Get(ordinal)
	return g.Last.Signs(*v) && workload.Ready(v.Pod) &&
		!gate.NeverSigned(g.Last, ordinal) && gate.Exits(v.Pod) <= g.syncedPods[ordinal].exits
}

// revertInTurn rolls nodes back and waits until they sign. It begins with those that the quorum does not need now.
func (g *Runner) revertInTurn(ctx context.Context, u *workload.Units, nodes roster.Ordinals) (proven roster.Ordinals, _ error) {
	for attempt := 1; len(nodes.Without(proven)) > 0; {
		left := nodes.Without(proven)
		err := g.revertPromptly(ctx, left)
		refused := gate.RefusalsIn(err).Nodes()
		if err != nil && (len(refused) == 0 || len(refused) == len(left)) {
			return proven, err
		}
		signing, _, err := g.Prove(ctx, left.Without(refused), ProofOptions{})
		proven = proven.And(signing)
		if errors.Is(err, errWrongRevision) && attempt < rollbackAttempts {
			attempt++
			g.s.Warn(remedy.New("%s has reverted the rollback of %s; %s", u.Each[left[0]].OtherWriter(), g.Names(left), hazard.SelfHealAdvice))
		} else if err != nil {
			return proven, err
		}
	}
	return proven, nil
}

// mayStillAvoidJail reports whether a validator runs the failed revision again, and is not jailed yet.
func (g *Runner) mayStillAvoidJail(ordinals roster.Ordinals) bool {
	return g.Last != nil && !g.Last.Halted() && slices.ContainsFunc(ordinals, func(o int) bool {
		t := g.Pending(o)
		return g.Last.Units.Each[o].Revision == t.FromRevision && g.Last.Height < t.JailHeight
	})
}

// stallRollback completes the successful rollbacks of a batch, and marks the others as needing manual intervention.
// failure is the error of the rollback, and cause is the error that made it necessary.
func (g *Runner) stallRollback(ctx context.Context, batch, proven roster.Ordinals, failure, cause error) error {
	// A node that still signs with the failed revision is needed for the quorum. Its pending rollback is dropped,
	// because it would block the operation that fixes the other nodes.
	spared := slices.DeleteFunc(batch.Without(proven), func(o int) bool { return !g.works(o) })
	if len(spared) > 0 && len(batch.Without(proven.And(spared))) > 0 {
		dropped, err := g.DropUntouched(ctx, spared)
		if err != nil {
			return err
		}
		batch = batch.Without(dropped)
	}
	if left := batch.Without(proven); len(left) > 0 && len(proven) > 0 {
		if err := g.Complete(ctx, proven, false); err != nil {
			return err
		}
		batch = left
	}
	return g.Stall(ctx, batch, fault.New(fault.TimedOut, "the rollback of %s failed%s: %w; it was needed because: %w",
		g.Names(batch), g.jailStatus(batch[0]), failure, cause).
		Hint("%s", g.remedy(ctx, batch, failure)))
}

// overtakenRemedy returns the advice for a node whose previous revision predates the chain upgrade at height.
func (g *Runner) overtakenRemedy(ordinal int, height int64) remedy.Advice {
	if slices.Contains(census.Elsewhere(g.s.Network), ordinal) {
		return plan.UpgradeRemedy(g.s.Network, g.s.Order, ordinal)
	}
	return remedy.New("its node needs data from above height %d: %s", height, remedy.Resync(g.s.Order.Name(ordinal)))
}

// revertRetries is how often a rollback repeats a failed request, once a second.
const revertRetries = 10

// revertPromptly is Revert with retries. The back-off of a Job or a workflow could outlast the jail deadline.
func (g *Runner) revertPromptly(ctx context.Context, ordinals roster.Ordinals) error {
	return retry.Do(ctx, retry.WithMaxRetries(revertRetries, retry.NewConstant(time.Second)), func(ctx context.Context) error {
		err := g.Revert(ctx, ordinals)
		if fault.Is(err, fault.Transient) && !errors.Is(err, workload.ErrUnknown) && ctx.Err() == nil {
			return retry.RetryableError(err)
		}
		return err
	})
}

// Revert deletes the pods that do not run the revision of their recorded rollback. Its error is that of gate.Stop.
func (g *Runner) Revert(ctx context.Context, ordinals roster.Ordinals) error {
	refused := gate.Refusals{}
	for _, o := range ordinals {
		u, err := g.Pause(ctx)
		if err != nil {
			return err
		}
		t, unit := g.Pending(o), u.Each[o]
		t.ToRevision, err = g.restoreTemplate(ctx, u, o, t.ToRevision)
		if fault.Is(err, fault.Config) || fault.Is(err, fault.Refused) {
			refused[o] = err
			continue
		} else if err != nil {
			return err
		}
		if unit.Pod != nil && unit.Revision != t.ToRevision {
			t.Pod = string(unit.Pod.UID)
		} else if gate.Untouched(unit, t) {
			t.Pod = "" // the first deletion never happened
		}
		if err := g.Begin(ctx, map[int]*v1alpha1.Transition{o: t}); err != nil {
			return err
		}
	}
	err := g.Stop(ctx, gate.Request{Purpose: admission.Rollback, Nodes: ordinals.Without(refused.Nodes())})
	if err != nil && gate.RefusalsIn(err) == nil {
		return err
	}
	maps.Copy(refused, gate.RefusalsIn(err))
	return refused.Err()
}

// restoreTemplate makes a node's StatefulSet create pods of an earlier revision. It returns the name of that
// revision, which may have changed.
func (g *Runner) restoreTemplate(ctx context.Context, u *workload.Units, ordinal int, revision string) (string, error) {
	templates, err := g.s.Workload.Apply(ctx, g.Facts(u).Return(ordinal, revision), g.s.Change())
	return cmp.Or(templates[ordinal], revision), err
}
