package restart

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file handles pods that get a new pod template by accident.
//
// To test a pod template, Rollcall restarts one batch of validators with it. This file calls that test a "trial".
// During the trial, the StatefulSet has the update strategy OnDelete, so every new pod gets the untested template.
// Suppose that the batch is validator-3, and a node drain evicts validator-1 at the same time. Then validator-1 gets
// the untested template too, and is called a "bystander".

// RecordBystanders writes a transition for each bystander in the consensus set that has not signed from its new pod, so
// that the bystander is verified or rolled back before it is jailed. It returns those bystanders.
func (r *Runner) RecordBystanders(ctx context.Context, snapshot *census.Census, batch roster.Ordinals) (roster.Ordinals, error) {
	trial := r.findTemplateTestTransition(batch)
	if trial == nil || guardswitch.DisabledByTest("extend-trial") {
		return nil, nil
	}
	trialStart := snapshot.TakenAt.Add(-time.Duration(snapshot.Height-trial.Height+1) * snapshot.BlockInterval)
	found := map[int]*v1alpha1.Transition{}
	for _, ordinal := range r.session.DesiredNodes() {
		nodeState := snapshot.NodeStates.ByOrdinal[ordinal]
		// Just after an eviction, the last commits still contain signatures from the previous pod. If the new pod has
		// not started yet, HasNotSignedSinceStart takes those signatures for its own. So check for an unstarted pod
		// separately.
		inSet := snapshot.Get(ordinal) != nil && snapshot.Get(ordinal).SetEntry != nil
		notStarted := nodeState.Pod != nil && workload.StartedAt(nodeState.Pod).IsZero()
		unproven := gate.HasNotSignedSinceStart(snapshot, ordinal) || inSet && notStarted
		if nodeState.PodRevision != trial.ToRevision || r.PendingTransition(ordinal) != nil {
			continue
		}
		if !unproven || nodeState.Pod.CreationTimestamp.Time.Before(trialStart) {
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

// findTemplateTestTransition returns the transition of a batch that tries a new revision, or nil.
func (r *Runner) findTemplateTestTransition(batch roster.Ordinals) *v1alpha1.Transition {
	for _, o := range batch {
		if record := r.PendingTransition(o); transition.TestsNewRevision(record) && transition.CanRollBack(record) {
			return record
		}
	}
	return nil
}

// isTemplateSuspectedOfHalt reports whether the new template may be why the chain has halted. The template is always
// suspected if it has reached bystanders. Without bystanders, it is suspected if all of these hold:
//   - the batch's nodes are running;
//   - the halt is not due to a missed upgrade;
//   - the validators that are down, or that the diagnosis of the halt names, have too little power to explain the halt;
//   - if the batch has only one node: that node has not signed from its new pod, and the diagnosis finds no cause, or only
//     one in other validators.
func (r *Runner) isTemplateSuspectedOfHalt(ctx context.Context, batch roster.Ordinals) (bool, error) {
	if r.findTemplateTestTransition(batch) == nil {
		return false, nil
	}
	bystanders, err := r.findFailedBystanders(ctx, batch)
	if err != nil || len(bystanders) > 0 || slices.ContainsFunc(batch, r.isBystander) {
		return err == nil, err
	}
	nodeStates, err := r.ListNodeStates(ctx)
	isSingleNode := len(batch) == 1
	neverSignedAtHalt := isSingleNode && r.LastCensus != nil &&
		r.LastCensus.IsHalted() && gate.HasNotSignedSinceStart(r.LastCensus, batch[0])
	if err != nil || isSingleNode && !neverSignedAtHalt {
		return false, err
	}
	diagnosis, err := r.session.DiagnoseHalt(ctx)
	causedBy := func(cause diag.Reason) bool { return err == nil && diagnosis.Reason == cause }
	var faulty []string // they have a fault of their own, and so say nothing about their peers
	if isSingleNode && slices.ContainsFunc(ownFaults, causedBy) {
		faulty = diagnosis.AffectedNames()
	}
	if causedBy(census.CauseMissedUpgrade) || isSingleNode && !causedBy(census.CauseUnknown) && len(faulty) == 0 {
		return false, nil
	}
	return r.isHaltUnexplained(ctx, nodeStates, batch, faulty), nil
}

// isHaltUnexplained reports whether the batch's nodes run, and the validators that are down or faulty have less than a third of the power.
func (r *Runner) isHaltUnexplained(ctx context.Context, nodeStates *workload.NodeStates, batch roster.Ordinals, faulty []string) bool {
	// On a halted chain, a working pod may never become ready. A node that reports a height therefore counts as running.
	statuses := r.NodeStatuses(ctx, nil, batch)
	down := slices.DeleteFunc(slices.Clone(r.session.DesiredValidators), func(o int) bool {
		isRunning := workload.IsReady(nodeStates.ByOrdinal[o].Pod) || statuses[o].Height > 0
		return isRunning && !slices.Contains(faulty, r.session.Layout.Name(o))
	})
	return !slices.ContainsFunc(down, batch.Has) && !plan.HaveThirdOfPower(r.session.Network, down, r.session.DesiredValidators)
}

// ownFaults are the causes of a halt that concern only the validators which the diagnosis names.
var ownFaults = []diag.Reason{
	census.CauseAppHash, census.CauseBinaryFails, census.CauseProbeFailed, census.CauseOOMKilled, census.CauseDiskFull, census.CauseKeyMismatch,
	census.CauseStartRefused,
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

// findFailedBystanders returns the nodes that got the revision of a failed trial, have no transition yet, and are not
// known to work with that revision.
func (r *Runner) findFailedBystanders(ctx context.Context, failed roster.Ordinals) (found roster.Ordinals, err error) {
	trial := r.findTemplateTestTransition(failed)
	if trial == nil {
		return nil, nil
	}
	nodeStates, err := r.ListNodeStates(ctx)
	if err != nil {
		return nil, err
	}
	snapshot, _ := r.TakeCensus(ctx) // if the chain cannot be observed, only the pods' readiness is evidence
	noSignerHasRevision := snapshot != nil && !slices.ContainsFunc(snapshot.AllNodes(), func(validator census.Validator) bool {
		return validator.SetEntry != nil && nodeStates.ByOrdinal[validator.Ordinal].PodRevision == trial.ToRevision &&
			!gate.HasNotSignedSinceStart(snapshot, validator.Ordinal)
	})
	for _, ordinal := range r.session.DesiredNodes().Union(r.session.Layout.Followers()) {
		nodeState := nodeStates.ByOrdinal[ordinal]
		// A validator outside the consensus set cannot show that it signs. If it kept the failed revision, it could be
		// staked or unjailed later, and only then turn out not to work. So it is rolled back too, unless another
		// validator already signs with that revision.
		cannotBeVerified := noSignerHasRevision && !roster.IsFollower(ordinal) &&
			snapshot.Get(ordinal) != nil && snapshot.Get(ordinal).SetEntry == nil &&
			(!snapshot.Get(ordinal).HasMovedKey() || gate.AwaitsIncomingKey(r.session, ordinal))
		if nodeState.PodRevision != trial.ToRevision || r.PendingTransition(ordinal) != nil {
			continue
		}
		if !workload.IsReady(nodeState.Pod) || cannotBeVerified ||
			gate.HasNotSignedSinceStart(snapshot, ordinal) && !slices.Contains(r.signingPods, nodeState.Pod.UID) {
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
		transitions[o] = bystanderTransition(r.findTemplateTestTransition(failed))
	}
	return found, r.BeginTransitions(ctx, transitions)
}

// rememberSigningPod records that a pod was seen to sign. A later restart of one of its peers can keep the pod from
// voting for a while. The last commits then lack its signatures, and without this record findFailedBystanders would
// take the pod for faulty.
//
// A validator can run several nodes that share one remote signer. Such a node is not recorded, because the signatures
// may come from the other nodes.
func (r *Runner) rememberSigningPod(validator *census.Validator) {
	if validator != nil && validator.SetEntry != nil &&
		validator.Pod != nil && !validator.SharesSigner {
		r.signingPods = append(r.signingPods, validator.Pod.UID)
	}
}
