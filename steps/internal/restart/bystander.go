package restart

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file handles pods that get a new pod template by accident. To test a template, Rollcall restarts one batch of
// validators with it (a "trial"), and meanwhile sets the StatefulSet's update strategy to OnDelete. Any other pod that
// is evicted in that time also gets the untested template. The validator of such a pod is a "bystander". A transition
// is the record of an unfinished restart in the ValidatorNetwork's status.

// RecordBystanders writes a transition for each bystander in the consensus set, so that the bystander is verified or
// rolled back before it is jailed. It returns those bystanders.
func (r *Runner) ExtendTrial(ctx context.Context, snapshot *census.Census, batch roster.Ordinals) (roster.Ordinals, error) {
	trial := r.trial(batch)
	if trial == nil || control.Disabled("extend-trial") {
		return nil, nil
	}
	trialStart := snapshot.Taken.Add(-time.Duration(snapshot.Height-trial.Height+1) * snapshot.Interval)
	found := map[int]*v1alpha1.Transition{}
	for _, ordinal := range r.s.WantedNodes() {
		unit := snapshot.Units.Each[ordinal]
		// The last commits still show the signatures of the previous pod. A new pod that has not started would
		// therefore seem to have signed, and is checked separately.
		inSet := snapshot.Get(ordinal) != nil && snapshot.Get(ordinal).Member != nil
		notStarted := unit.Pod != nil && workload.Started(unit.Pod).IsZero()
		unproven := gate.NeverSigned(snapshot, ordinal) || inSet && notStarted
		if unit.Revision != trial.ToRevision || r.Pending(ordinal) != nil {
			continue
		}
		if !unproven || unit.Pod.CreationTimestamp.Time.Before(trialStart) {
			continue
		}
		found[ordinal] = bystanderTransition(trial)
		if blocks := gate.MayMiss(ctx, r.s, snapshot, snapshot.Get(ordinal)); blocks >= 0 {
			found[ordinal].JailHeight = snapshot.Height + blocks
		}
	}
	if len(found) == 0 {
		return nil, nil
	}
	return slices.Sorted(maps.Keys(found)), r.Begin(ctx, found)
}

// findTrialTransition returns the transition of a batch that tries a new revision, or nil.
func (r *Runner) trial(batch roster.Ordinals) *v1alpha1.Transition {
	for _, o := range batch {
		if record := r.Pending(o); transition.RevertibleTrial(record) {
			return record
		}
	}
	return nil
}

// mayTemplateHaveHaltedChain reports whether the new template may be why the chain has halted. That is the case if the
// template has reached bystanders, or if the pods that are down do not explain the halt. If the batch has only one
// node, the template is suspected only if that node has not signed, and no other cause is known.
func (r *Runner) mayHaveHalted(ctx context.Context, batch roster.Ordinals) (bool, error) {
	if r.trial(batch) == nil {
		return false, nil
	}
	bystanders, err := r.bystanders(ctx, batch)
	if err != nil || len(bystanders) > 0 || slices.ContainsFunc(batch, r.joined) {
		return err == nil, err
	}
	units, err := r.Units(ctx)
	isSingleNode := len(batch) == 1
	neverSignedAtHalt := isSingleNode && r.Last != nil &&
		r.Last.Halted() && gate.NeverSigned(r.Last, batch[0])
	if err != nil || isSingleNode && !neverSignedAtHalt {
		return false, err
	}
	diagnosis, err := r.s.Diagnose(ctx)
	causedBy := func(cause census.Cause) bool { return err == nil && diagnosis.Cause == cause }
	if causedBy(census.CauseMissedUpgrade) || isSingleNode && !causedBy(census.CauseUnknown) {
		return false, nil
	}
	started := r.NodesOf(ctx, nil, batch) // a pod need not become ready on a halted chain
	down := slices.DeleteFunc(slices.Clone(r.s.Wanted), func(o int) bool { return workload.Ready(units.Each[o].Pod) || started[o].Height > 0 })
	return !slices.ContainsFunc(down, batch.Has) && !plan.HoldAThird(r.s.Network, down, r.s.Wanted), nil
}

// isBystander reports whether a validator's transition is that of a bystander, for which Rollcall deleted no pod.
func (r *Runner) joined(ordinal int) bool {
	record := r.Pending(ordinal)
	return transition.RevertibleTrial(record) && record.Pod == ""
}

// bystanderTransition returns the transition of a trial's bystander.
func bystanderTransition(trial *v1alpha1.Transition) *v1alpha1.Transition {
	return &v1alpha1.Transition{
		Kind: v1alpha1.TransitionRestart, Height: trial.Height,
		FromRevision: trial.FromRevision, ToRevision: trial.ToRevision,
	}
}

// findFailedBystanders returns the validators that got the revision of a failed trial, have no transition yet, and do
// not sign.
func (r *Runner) bystanders(ctx context.Context, failed roster.Ordinals) (found roster.Ordinals, err error) {
	trial := r.trial(failed)
	if trial == nil {
		return nil, nil
	}
	units, err := r.Units(ctx)
	if err != nil {
		return nil, err
	}
	snapshot, _ := r.Census(ctx) // if the chain cannot be observed, only the pods' readiness is evidence
	noSignerHasRevision := snapshot != nil && !slices.ContainsFunc(snapshot.Nodes(), func(validator census.Validator) bool {
		return validator.Member != nil && units.Each[validator.Ordinal].Revision == trial.ToRevision &&
			!gate.NeverSigned(snapshot, validator.Ordinal)
	})
	for _, ordinal := range r.s.WantedNodes().And(r.s.Order.Followers()) {
		unit := units.Each[ordinal]
		// A node outside the consensus set cannot show that it signs. It is rolled back too, because it would otherwise
		// be staked or unjailed later with the failed revision.
		cannotBeVerified := noSignerHasRevision && !roster.IsFollower(ordinal) &&
			snapshot.Get(ordinal) != nil && snapshot.Get(ordinal).Member == nil &&
			(!snapshot.Get(ordinal).Elsewhere() || gate.Arriving(r.s, ordinal))
		if unit.Revision == trial.ToRevision && r.Pending(ordinal) == nil &&
			(!workload.Ready(unit.Pod) || gate.NeverSigned(snapshot, ordinal) && !slices.Contains(r.signed, unit.Pod.UID) || cannotBeVerified) {
			found = append(found, ordinal)
		}
	}
	return found, nil
}

// recordFailedBystanders gives the bystanders of a failed trial a transition, so that they are rolled back with it.
func (r *Runner) adoptBystanders(ctx context.Context, failed roster.Ordinals) (roster.Ordinals, error) {
	found, err := r.bystanders(ctx, failed)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	transitions := map[int]*v1alpha1.Transition{}
	for _, o := range found {
		transitions[o] = bystanderTransition(r.trial(failed))
	}
	return found, r.Begin(ctx, transitions)
}

// rememberSigningPod records that a pod was seen to sign. The last commits may stop showing that, because the restart
// of a peer can keep the pod from voting for a while.
func (r *Runner) noteSigned(validator *census.Validator) {
	if validator != nil && validator.Member != nil &&
		validator.Pod != nil && !validator.SharesSigner {
		r.signed = append(r.signed, validator.Pod.UID)
	}
}
