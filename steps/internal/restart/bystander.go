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
func (r *Runner) RecordBystanders(ctx context.Context, snapshot *census.Census, batch roster.Ordinals) (roster.Ordinals, error) {
	trial := r.findTrialTransition(batch)
	if trial == nil || control.Disabled("extend-trial") {
		return nil, nil
	}
	trialStart := snapshot.TakenAt.Add(-time.Duration(snapshot.Height-trial.Height+1) * snapshot.BlockInterval)
	found := map[int]*v1alpha1.Transition{}
	for _, ordinal := range r.session.DesiredNodes() {
		unit := snapshot.NodeStates.ByOrdinal[ordinal]
		// The last commits still show the signatures of the previous pod. A new pod that has not started would
		// therefore seem to have signed, and is checked separately.
		inSet := snapshot.Get(ordinal) != nil && snapshot.Get(ordinal).SetEntry != nil
		notStarted := unit.Pod != nil && workload.StartedAt(unit.Pod).IsZero()
		unproven := gate.HasNotSignedSinceStart(snapshot, ordinal) || inSet && notStarted
		if unit.PodRevision != trial.ToRevision || r.PendingTransition(ordinal) != nil {
			continue
		}
		if !unproven || unit.Pod.CreationTimestamp.Time.Before(trialStart) {
			continue
		}
		found[ordinal] = bystanderTransition(trial)
		if blocks := gate.JailBudgetIfKnown(ctx, r.session, snapshot, snapshot.Get(ordinal)); blocks >= 0 {
			found[ordinal].JailHeight = snapshot.Height + blocks
		}
	}
	if len(found) == 0 {
		return nil, nil
	}
	return slices.Sorted(maps.Keys(found)), r.BeginTransitions(ctx, found)
}

// findTrialTransition returns the transition of a batch that tries a new revision, or nil.
func (r *Runner) findTrialTransition(batch roster.Ordinals) *v1alpha1.Transition {
	for _, o := range batch {
		if record := r.PendingTransition(o); transition.IsRestartWithRollback(record) {
			return record
		}
	}
	return nil
}

// mayTemplateHaveHaltedChain reports whether the new template may be why the chain has halted. That is the case if the
// template has reached bystanders, or if the pods that are down do not explain the halt. If the batch has only one
// node, the template is suspected only if that node has not signed, and no other cause is known.
func (r *Runner) mayTemplateHaveHaltedChain(ctx context.Context, batch roster.Ordinals) (bool, error) {
	if r.findTrialTransition(batch) == nil {
		return false, nil
	}
	bystanders, err := r.findFailedBystanders(ctx, batch)
	if err != nil || len(bystanders) > 0 || slices.ContainsFunc(batch, r.isBystander) {
		return err == nil, err
	}
	units, err := r.ListNodeStates(ctx)
	isSingleNode := len(batch) == 1
	neverSignedAtHalt := isSingleNode && r.LastCensus != nil &&
		r.LastCensus.IsHalted() && gate.HasNotSignedSinceStart(r.LastCensus, batch[0])
	if err != nil || isSingleNode && !neverSignedAtHalt {
		return false, err
	}
	diagnosis, err := r.session.DiagnoseHalt(ctx)
	causedBy := func(cause census.Cause) bool { return err == nil && diagnosis.Cause == cause }
	if causedBy(census.CauseMissedUpgrade) || isSingleNode && !causedBy(census.CauseUnknown) {
		return false, nil
	}
	started := r.NodeStatuses(ctx, nil, batch) // a pod need not become ready on a halted chain
	down := slices.DeleteFunc(slices.Clone(r.session.DesiredValidators), func(o int) bool { return workload.IsReady(units.ByOrdinal[o].Pod) || started[o].Height > 0 })
	return !slices.ContainsFunc(down, batch.Has) && !plan.HaveThirdOfPower(r.session.Network, down, r.session.DesiredValidators), nil
}

// isBystander reports whether a validator's transition is that of a bystander, for which Rollcall deleted no pod.
func (r *Runner) isBystander(ordinal int) bool {
	record := r.PendingTransition(ordinal)
	return transition.IsRestartWithRollback(record) && record.Pod == ""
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
func (r *Runner) findFailedBystanders(ctx context.Context, failed roster.Ordinals) (found roster.Ordinals, err error) {
	trial := r.findTrialTransition(failed)
	if trial == nil {
		return nil, nil
	}
	units, err := r.ListNodeStates(ctx)
	if err != nil {
		return nil, err
	}
	snapshot, _ := r.TakeCensus(ctx) // if the chain cannot be observed, only the pods' readiness is evidence
	noSignerHasRevision := snapshot != nil && !slices.ContainsFunc(snapshot.AllNodes(), func(validator census.Validator) bool {
		return validator.SetEntry != nil && units.ByOrdinal[validator.Ordinal].PodRevision == trial.ToRevision &&
			!gate.HasNotSignedSinceStart(snapshot, validator.Ordinal)
	})
	for _, ordinal := range r.session.DesiredNodes().Union(r.session.Layout.Followers()) {
		unit := units.ByOrdinal[ordinal]
		// A node outside the consensus set cannot show that it signs. It is rolled back too, because it would otherwise
		// be staked or unjailed later with the failed revision.
		cannotBeVerified := noSignerHasRevision && !roster.IsFollower(ordinal) &&
			snapshot.Get(ordinal) != nil && snapshot.Get(ordinal).SetEntry == nil &&
			(!snapshot.Get(ordinal).HasMovedKey() || gate.AwaitsIncomingKey(r.session, ordinal))
		if unit.PodRevision == trial.ToRevision && r.PendingTransition(ordinal) == nil &&
			(!workload.IsReady(unit.Pod) || gate.HasNotSignedSinceStart(snapshot, ordinal) && !slices.Contains(r.signingPods, unit.Pod.UID) || cannotBeVerified) {
			found = append(found, ordinal)
		}
	}
	return found, nil
}

// recordFailedBystanders gives the bystanders of a failed trial a transition, so that they are rolled back with it.
func (r *Runner) recordFailedBystanders(ctx context.Context, failed roster.Ordinals) (roster.Ordinals, error) {
	found, err := r.findFailedBystanders(ctx, failed)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	transitions := map[int]*v1alpha1.Transition{}
	for _, o := range found {
		transitions[o] = bystanderTransition(r.findTrialTransition(failed))
	}
	return found, r.BeginTransitions(ctx, transitions)
}

// rememberSigningPod records that a pod was seen to sign. The last commits may stop showing that, because the restart
// of a peer can keep the pod from voting for a while.
func (r *Runner) rememberSigningPod(validator *census.Validator) {
	if validator != nil && validator.SetEntry != nil &&
		validator.Pod != nil && !validator.SharesSigner {
		r.signingPods = append(r.signingPods, validator.Pod.UID)
	}
}
