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

// This file rolls a pod back to its previous StatefulSet revision after a restart has failed. The ValidatorNetwork's
// status records the rollback as a transition from FromRevision to ToRevision, so that a later run can finish it. A
// transition that needs a user is marked as stalled.

// rollbackObstacle returns why the previous revision cannot run again; empty if no obstacle is known.
func (r *Runner) rollbackObstacle(ctx context.Context, units *workload.Units, ordinal int, record *v1alpha1.Transition) string {
	if !transition.Revertible(record) {
		return ""
	}
	if unit := units.Each[ordinal]; unit.Controller != "" && len(r.Facts(units).Return(ordinal, record.FromRevision)) > 0 {
		return "only " + unit.Controller + " can restore the pod template"
	}
	// An error of the check is ignored, because the rollback is still the validator's best chance.
	result, _ := r.s.Checks(units).Check(ctx, restartcheck.References, restartcheck.Restart{Ordinal: ordinal, Revision: record.FromRevision})
	if result.Verdict != restartcheck.Refused {
		return ""
	}
	return result.Message
}

// onlyAddsWorkingHaltHeight reports whether a restart only adds a halt height, and another validator already signs with
// that setting. The setting is then not why the node fails. A rollback would do harm, because the node would pass the
// height with the previous binary.
func (r *Runner) addsProvenHaltHeight(ctx context.Context, units *workload.Units, ordinal int) bool {
	record, unit := r.Pending(ordinal), units.Each[ordinal]
	signsWithHaltHeight := func(validator census.Validator) bool {
		return r.Pending(validator.Ordinal) == nil && plan.Available(r.Last, validator) &&
			workload.HaltHeight(workload.NodeContainer(validator.Pod)) == unit.HaltHeight
	}
	if unit.HaltHeight == 0 || unit.Revision != record.ToRevision {
		return false
	}
	if r.Last == nil || !slices.ContainsFunc(r.Last.Validators, signsWithHaltHeight) {
		return false
	}
	hasOtherChanges, err := workload.DifferBesidesHaltHeight(ctx, r.s.ClientsOf(ordinal), record.FromRevision, record.ToRevision)
	return err == nil && !hasOtherChanges
}

// rollbackAttempts bounds how often a pod may come back with the wrong revision.
const rollbackAttempts = 3

// RollBack restores the previous revision of validators whose rollback is recorded in the status. It always returns
// an error, which reports cause (why the restart failed) and whether the rollback worked.
func (r *Runner) RollBack(ctx context.Context, units *workload.Units, ordinals roster.Ordinals, cause error) error {
	names := r.Names(ordinals)
	for _, ordinal := range ordinals {
		if upgrade := r.Facts(units).Crosses(ordinal, r.Pending(ordinal).ToRevision); upgrade != nil {
			return r.Stall(ctx, ordinals, fault.New(fault.TimedOut, "%s cannot be rolled back, because the previous revision predates upgrade %q",
				names, upgrade.Name).Wrap(cause).
				Hint("%s", r.overtakenRemedy(ordinal, upgrade.Height)))
		}
	}
	r.s.Log.Warn("rolling back "+names, "error", cause, step.Returned)
	failed := ordinals
	if faulty := slices.DeleteFunc(slices.Clone(ordinals), r.works); len(faulty) > 0 {
		failed = faulty
	}
	proven, err := r.revertInTurn(ctx, units, ordinals)
	switch {
	case err == nil:
	case ctx.Err() != nil || fault.Is(err, fault.Transient) || fault.Is(err, fault.LockLost) ||
		fault.Is(err, fault.Refused):
		return err // the next run continues
	case errors.Is(err, ErrInconclusive):
		return r.stallCutOff(ctx, ordinals.Without(proven), err)
	case errors.Is(err, errWrongRevision) && r.mayStillAvoidJail(ordinals):
		return fault.New(fault.TimedOut, "%s keeps reverting the rollback of %s%s",
			units.Each[ordinals[0]].OtherWriter(), names, gate.Remaining(r.Pending(ordinals[0]), r.Last.Height)).
			Hint("suspend the tool that manages %s, or %s in its manifest; %s, which you can follow with: %s",
				r.s.Order.Workload(ordinals[0]), remedy.FixTemplate.As("revert the pod template"),
				remedy.Wait.As("reconcile continues the rollback"), remedy.Status())
	default:
		return r.stallRollback(ctx, ordinals, proven, err, cause)
	}
	const batchSucceeded = false
	if err := r.Complete(ctx, ordinals, batchSucceeded); err != nil {
		return err
	}
	if _, err := r.Pause(ctx); err != nil {
		return err
	}
	if errors.Is(cause, errUnscheduled) {
		r.s.Event(ctx, network.Warning, "Unscheduled", names+" keeps its previous revision: "+step.Line(cause))
		return fault.New(fault.TimedOut, "%s %w before the pod template was tried: %w", names, ErrRolledBack, cause).
			Hint("check that the pods can be scheduled, then run: %s%s", remedy.Roll(), r.unjailHint(ordinals))
	}
	r.s.Event(ctx, network.Warning, "PutBack", names+" was rolled back: "+step.Line(cause))
	advice := remedy.New("%s, then run: %s", remedy.FixTemplate.As("fix the pod template"), remedy.Roll())
	if dataAdvice := r.Baselines.Remedy(cause); !dataAdvice.Empty() {
		advice = remedy.New("%s; to continue afterwards, run: %s", dataAdvice, remedy.Roll())
	} else if errors.As(cause, new(outOfTimeError)) {
		advice = remedy.New("if the restart only needs longer, %s; otherwise %s",
			remedy.Field("raise", "spec.safety.restartSeconds"), advice)
	}
	conjunction := " and"
	if len(ordinals) > 1 {
		conjunction = ", and the batch of " + names
	}
	return fault.New(fault.TimedOut, "%s %s with the new pod template%s %w%s: %w",
		r.Names(failed), r.Symptom(failed, cause), conjunction, ErrRolledBack, r.jailStatus(failed[0]), cause).
		Hint("%s%s", advice, r.unjailHint(ordinals))
}

// isWorking reports whether a node of a failed batch signs from a pod that has shown no fault.
func (r *Runner) works(ordinal int) bool {
	if r.Last == nil || r.Last.Get(ordinal) == nil {
		return false
	}
	validator := r.Last.Get(ordinal)
	return r.Last.Signs(*validator) && workload.Ready(validator.Pod) &&
		!gate.NeverSigned(r.Last, ordinal) && gate.Exits(validator.Pod) <= r.syncedPods[ordinal].exits
}

// rollBackAndVerify rolls nodes back, and waits until they sign. A node that the quorum needs now is rolled back only
// after the other nodes sign again.
func (r *Runner) revertInTurn(ctx context.Context, units *workload.Units, nodes roster.Ordinals) (proven roster.Ordinals, _ error) {
	for attempt := 1; len(nodes.Without(proven)) > 0; {
		remaining := nodes.Without(proven)
		err := r.revertPromptly(ctx, remaining)
		refused := gate.RefusalsIn(err).Nodes()
		if err != nil && (len(refused) == 0 || len(refused) == len(remaining)) {
			return proven, err
		}
		signing, _, err := r.Prove(ctx, remaining.Without(refused), ProofOptions{})
		proven = proven.And(signing)
		if errors.Is(err, errWrongRevision) && attempt < rollbackAttempts {
			attempt++
			r.s.Warn(remedy.New("%s has reverted the rollback of %s; %s", units.Each[remaining[0]].OtherWriter(), r.Names(remaining),
				hazard.SelfHealAdvice))
		} else if err != nil {
			return proven, err
		}
	}
	return proven, nil
}

// mayStillAvoidJail reports whether a validator runs the failed revision again, and is not jailed yet.
func (r *Runner) mayStillAvoidJail(ordinals roster.Ordinals) bool {
	return r.Last != nil && !r.Last.Halted() && slices.ContainsFunc(ordinals, func(o int) bool {
		record := r.Pending(o)
		return r.Last.Units.Each[o].Revision == record.FromRevision && r.Last.Height < record.JailHeight
	})
}

// stallRollback completes the successful rollbacks of a batch, and marks the others as needing manual intervention.
// failure is the error of the rollback, and cause is the error that made it necessary.
func (r *Runner) stallRollback(ctx context.Context, batch, proven roster.Ordinals, rollbackErr, cause error) error {
	// A node that still signs with the failed revision was not rolled back, because the quorum needs it. Cancel its
	// rollback, which would otherwise block the operation that fixes the other nodes.
	stillWorking := slices.DeleteFunc(batch.Without(proven), func(o int) bool { return !r.works(o) })
	if len(stillWorking) > 0 && len(batch.Without(proven.And(stillWorking))) > 0 {
		dropped, err := r.DropUntouched(ctx, stillWorking)
		if err != nil {
			return err
		}
		batch = batch.Without(dropped)
	}
	if remaining := batch.Without(proven); len(remaining) > 0 && len(proven) > 0 {
		const batchSucceeded = false
		if err := r.Complete(ctx, proven, batchSucceeded); err != nil {
			return err
		}
		batch = remaining
	}
	return r.Stall(ctx, batch, fault.New(fault.TimedOut, "the rollback of %s failed%s: %w; it was needed because: %w",
		r.Names(batch), r.jailStatus(batch[0]), rollbackErr, cause).
		Hint("%s", r.remedy(ctx, batch, rollbackErr)))
}

// predatesUpgradeAdvice returns the advice for a node whose previous revision predates the chain upgrade at height.
func (r *Runner) overtakenRemedy(ordinal int, height int64) remedy.Advice {
	if slices.Contains(census.Elsewhere(r.s.Network), ordinal) {
		return plan.UpgradeRemedy(r.s.Network, r.s.Order, ordinal)
	}
	return remedy.New("its node needs data from above height %d: %s", height, remedy.Resync(r.s.Order.Name(ordinal)))
}

// revertRetries is how often a rollback repeats a failed request, once a second.
const revertRetries = 10

// revertWithRetries calls RevertPods, and retries within this process. A retry of the whole Job or Workflow has a
// back-off that could last until the validator is jailed.
func (r *Runner) revertPromptly(ctx context.Context, ordinals roster.Ordinals) error {
	return retry.Do(ctx, retry.WithMaxRetries(revertRetries, retry.NewConstant(time.Second)), func(ctx context.Context) error {
		err := r.Revert(ctx, ordinals)
		if fault.Is(err, fault.Transient) && !errors.Is(err, workload.ErrUnknown) && ctx.Err() == nil {
			return retry.RetryableError(err)
		}
		return err
	})
}

// RevertPods deletes the pods that do not run the revision of their recorded rollback. Its error is that of gate.Stop.
func (r *Runner) Revert(ctx context.Context, ordinals roster.Ordinals) error {
	refused := gate.Refusals{}
	for _, ordinal := range ordinals {
		units, err := r.Pause(ctx)
		if err != nil {
			return err
		}
		record, unit := r.Pending(ordinal), units.Each[ordinal]
		record.ToRevision, err = r.restoreTemplate(ctx, units, ordinal, record.ToRevision)
		if fault.Is(err, fault.Config) || fault.Is(err, fault.Refused) {
			refused[ordinal] = err
			continue
		} else if err != nil {
			return err
		}
		if unit.Pod != nil && unit.Revision != record.ToRevision {
			record.Pod = string(unit.Pod.UID)
		} else if gate.Untouched(unit, record) {
			record.Pod = "" // the first deletion never happened
		}
		if err := r.Begin(ctx, map[int]*v1alpha1.Transition{ordinal: record}); err != nil {
			return err
		}
	}
	err := r.Stop(ctx, gate.Request{Purpose: admission.Rollback, Nodes: ordinals.Without(refused.Nodes())})
	if err != nil && gate.RefusalsIn(err) == nil {
		return err
	}
	maps.Copy(refused, gate.RefusalsIn(err))
	return refused.Err()
}

// restoreTemplate makes a node's StatefulSet create pods of an earlier revision. It returns the name of that
// revision, which may have changed.
func (r *Runner) restoreTemplate(ctx context.Context, units *workload.Units, ordinal int, revision string) (string, error) {
	templates, err := r.s.Workload.Apply(ctx, r.Facts(units).Return(ordinal, revision), r.s.Change())
	return cmp.Or(templates[ordinal], revision), err
}
