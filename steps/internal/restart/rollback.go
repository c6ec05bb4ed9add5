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
	"github.com/rollcall-dev/rollcall/internal/backoff"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/configmaps"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file rolls a pod back to its previous revision and ConfigMaps after a restart has failed.

// rollbackObstacle returns why the previous revision cannot run again; empty if no obstacle is known.
func (r *Runner) rollbackObstacle(ctx context.Context, nodeStates *workload.NodeStates, ordinal int, record *v1alpha1.Transition) string {
	if !transition.CanRollBack(record) {
		return ""
	}
	if nodeState := nodeStates.ByOrdinal[ordinal]; nodeState.Controller != "" &&
		len(r.RolloutPlanner(nodeStates).UpdatesToRollBack(ordinal, record.FromRevision)) > 0 {
		return "only " + nodeState.Controller + " can restore the pod template"
	}
	// An error of the check is ignored, because the rollback is still the validator's best chance.
	result, _ := r.session.RestartChecker(nodeStates).Check(ctx, diag.References,
		restartcheck.Restart{Ordinal: ordinal, Revision: record.FromRevision})
	if result.Severity != diag.Failed {
		return ""
	}
	return result.Message
}

// onlyChangesWorkingHaltHeight reports whether a restart only adds or removes a halt height (the height at which the node
// stops for an upgrade), and another validator already signs with the new setting. If so, the setting is not why the node
// fails, and a rollback would not help. The rollback would even do harm: the node would continue past the upgrade with the
// old binary, or stop at a height at which no upgrade takes place.
func (r *Runner) onlyChangesWorkingHaltHeight(ctx context.Context, nodeStates *workload.NodeStates, ordinal int) bool {
	record, nodeState := r.PendingTransition(ordinal), nodeStates.ByOrdinal[ordinal]
	signsWithHaltHeight := func(validator census.Validator) bool {
		return r.PendingTransition(validator.Ordinal) == nil && r.LastCensus.IsAvailable(validator) &&
			workload.HaltHeight(workload.NodeContainer(validator.Pod)) == workload.HaltHeight(workload.NodeContainer(nodeState.Pod))
	}
	if nodeState.PodRevision != record.ToRevision {
		return false
	}
	if r.LastCensus == nil || !slices.ContainsFunc(r.LastCensus.Validators, signsWithHaltHeight) {
		return false
	}
	hasOtherChanges, err := workload.DifferBesidesHaltHeight(ctx, r.session.ClientsOf(ordinal), record.FromRevision, record.ToRevision)
	return err == nil && !hasOtherChanges
}

// rollbackAttempts bounds how often a pod may come back with the wrong revision.
const rollbackAttempts = 3

// rollBack restores the previous revision and ConfigMaps of validators whose rollback is recorded in the status. cause is why their
// restart has failed. rollBack returns an error even if the rollback works: that error wraps cause and ErrRolledBack.
func (r *Runner) rollBack(ctx context.Context, nodeStates *workload.NodeStates, ordinals roster.Ordinals, cause error) error {
	stalled, err := r.rollBackAndEnd(ctx, nodeStates, ordinals, cause)
	return step.NeedsUser(stalled, r.withRestoredConfigMaps(err))
}

// rollBackAndEnd is rollBack without the report of the restored ConfigMaps. It returns the nodes that need a user.
func (r *Runner) rollBackAndEnd(ctx context.Context, nodeStates *workload.NodeStates, ordinals roster.Ordinals, cause error) (stalled roster.Ordinals, _ error) {
	names := r.JoinNames(ordinals)
	for _, ordinal := range ordinals {
		if upgrade := r.RolloutPlanner(nodeStates).UpgradeBlockingRollback(ordinal, r.PendingTransition(ordinal).ToRevision); upgrade != nil {
			return ordinals, fault.New(fault.TimedOut, "%s cannot be rolled back, because the previous revision predates upgrade %q",
				names, upgrade.Name).Wrap(cause).
				WithAdvice("%s", r.predatesUpgradeAdvice(ordinal, upgrade.Height))
		}
	}
	r.session.Log.Warn("rolling back "+names, "error", cause, step.AlsoReturnedAttr)
	failed := ordinals
	if faulty := slices.DeleteFunc(slices.Clone(ordinals), r.isWorking); len(faulty) > 0 {
		failed = faulty
	}
	revertsRevision := r.PendingTransition(failed[0]).FromRevision != r.PendingTransition(failed[0]).ToRevision
	proof, decided := r.rollBackAndVerify(ctx, nodeStates, ordinals)
	stalled = decided.nodesWith(transition.Stall)
	switch {
	case proof.Result == transition.Failed:
		return r.stallRollback(ctx, ordinals, proof.Proven, proof.Err, cause)
	case proof.Result != transition.Proven:
		return stalled, proof.Err
	}
	change, fix := describeChange(revertsRevision, r.PendingTransition(failed[0]).ConfigMaps)
	const batchSucceeded = false
	if err := r.CompleteTransitions(ctx, ordinals, batchSucceeded); err != nil {
		return nil, err
	}
	if _, err := r.PauseRollouts(ctx); err != nil {
		return nil, err
	}
	if errors.Is(cause, errUnscheduled) {
		r.session.RecordEvent(ctx, network.EventWarning, v1alpha1.EventUnscheduled, names+" keeps its previous revision: "+step.ErrorLine(cause))
		return nil, fault.New(fault.TimedOut, "%s %w before the pod template was tried: %w", names, ErrRolledBack, cause).
			WithAdvice("check that the pods can be scheduled, then run: %s%s", remedy.RollOutdated(), r.unjailAdvice(ordinals))
	}
	r.session.RecordEvent(ctx, network.EventWarning, v1alpha1.EventPutBack, names+" was rolled back: "+step.ErrorLine(cause))
	advice := remedy.New("%s, then run: %s", fix, remedy.RollOutdated())
	if dataAdvice := r.Baselines.AdviceFor(cause); !dataAdvice.IsEmpty() {
		advice = remedy.New("%s; to continue afterwards, run: %s", dataAdvice, remedy.RollOutdated())
	} else if errors.As(cause, new(jailDeadlineExceededError)) {
		advice = remedy.New("if the restart only needs longer, %s; otherwise %s",
			remedy.SetFieldTask("raise", "spec.safety.restartSeconds"), advice)
	}
	conjunction := " and"
	if len(ordinals) > 1 {
		conjunction = ", and the batch of " + names
	}
	return nil, fault.New(fault.TimedOut, "%s %s with %s%s %w%s: %w",
		r.JoinNames(failed), r.DescribeFailure(failed, cause), change, conjunction, ErrRolledBack, r.jailStatus(failed[0]), cause).
		WithAdvice("%s%s", advice, r.unjailAdvice(ordinals))
}

// isWorking reports whether a node of a failed batch signs from a pod that has shown no fault.
func (r *Runner) isWorking(ordinal int) bool {
	if r.LastCensus == nil || r.LastCensus.Get(ordinal) == nil {
		return false
	}
	validator := r.LastCensus.Get(ordinal)
	return r.LastCensus.IsSigning(*validator) && workload.IsReady(validator.Pod) &&
		!gate.HasNotSignedSinceStart(r.LastCensus, ordinal) && gate.ExitCount(validator.Pod) <= r.syncedPods[ordinal].exitsBeforeSync
}

// rollBackAndVerify rolls nodes back, and waits until they sign. A node that the quorum needs now is rolled back only
// after the other nodes sign again. The endings are those of the nodes that do not sign.
func (r *Runner) rollBackAndVerify(ctx context.Context, nodeStates *workload.NodeStates, nodes roster.Ordinals) (Proof, endings) {
	var proven roster.Ordinals
	for attempt := 1; len(nodes.Without(proven)) > 0; {
		proof := r.revertAndProve(ctx, nodes.Without(proven))
		proven = proven.Union(proof.Proven)
		proof.Proven, proof.Unproven = proven, nodes.Without(proven)
		switch isOverwritten := errors.Is(proof.Err, errWrongRevision); {
		case proof.Err == nil:
			continue
		case isOverwritten && attempt < rollbackAttempts:
			attempt++
			r.session.Warn(remedy.New("%s has reverted the rollback of %s; %s", nodeStates.ByOrdinal[proof.Unproven[0]].DescribeOtherWriter(),
				r.JoinNames(proof.Unproven), hazard.SelfHealAdvice))
			continue
		case isOverwritten && r.mayStillAvoidJail(nodes):
			proof.Result, proof.Err = transition.Interrupted, r.overwrittenRollbackError(nodeStates, nodes)
		}
		decided, latest, err := r.decideEndings(ctx, &proof)
		attempt++
		if err == nil && len(decided.nodesWith(transition.Revert)) > 0 && attempt <= rollbackAttempts {
			if err = r.recordFailure(ctx, latest, decided); err == nil {
				continue
			}
		}
		if err != nil {
			proof.Result, proof.Err = transition.Interrupted, err
		}
		return proof, decided
	}
	return Proof{Proven: proven, Result: transition.Proven}, nil
}

// revertAndProve makes one attempt at the rollback of the nodes that may stop now.
func (r *Runner) revertAndProve(ctx context.Context, nodes roster.Ordinals) Proof {
	err := r.revertWithRetries(ctx, nodes)
	refused := gate.RefusalsIn(err).Nodes()
	switch {
	case err == nil, len(refused) > 0 && len(refused) < len(nodes):
		proof := r.Prove(ctx, nodes.Without(refused), ProofOptions{})
		if proof.Result == transition.JailedAndSyncing { // unlike a restart, a rollback has no better revision to wait for
			proof.Result = transition.Failed
		}
		return proof
	case ctx.Err() != nil || fault.HasCode(err, fault.Transient) || fault.HasCode(err, fault.LockLost) || fault.HasCode(err, fault.Refused):
		return Proof{Result: transition.Interrupted, Err: err} // the next run continues
	}
	return Proof{Result: transition.Failed, Err: err}
}

func (r *Runner) overwrittenRollbackError(nodeStates *workload.NodeStates, nodes roster.Ordinals) error {
	return fault.New(fault.TimedOut, "%s keeps reverting the rollback of %s%s",
		nodeStates.ByOrdinal[nodes[0]].DescribeOtherWriter(), r.JoinNames(nodes), gate.JailCountdownSuffix(r.PendingTransition(nodes[0]), r.LastCensus.Height)).
		WithAdvice("suspend the tool that manages %s, or %s in its manifest; %s, which you can follow with: %s",
			r.session.Layout.Workload(nodes[0]), remedy.FixTemplate.WithText("revert the pod template"),
			remedy.Wait.WithText("reconcile continues the rollback"), remedy.Status())
}

// mayStillAvoidJail reports whether another attempt at the rollback could save a validator from being jailed. That
// requires all of the following:
//   - the validator's pod has the failed revision again (FromRevision of its rollback);
//   - the chain is running;
//   - the chain has not reached the height at which the validator is jailed.
func (r *Runner) mayStillAvoidJail(ordinals roster.Ordinals) bool {
	return r.LastCensus != nil && !r.LastCensus.IsHalted() && slices.ContainsFunc(ordinals, func(o int) bool {
		record := r.PendingTransition(o)
		return r.LastCensus.NodeStates.ByOrdinal[o].PodRevision == record.FromRevision && r.LastCensus.Height < record.JailHeight
	})
}

// stallRollback completes the successful rollbacks of a batch, and returns the other nodes, which need a user.
// rollbackErr is the error of the rollback, and cause is the error that made the rollback necessary.
func (r *Runner) stallRollback(ctx context.Context, batch, proven roster.Ordinals, rollbackErr, cause error) (roster.Ordinals, error) {
	// A node that still signs with the failed revision was not rolled back, because the quorum needs it. If other nodes
	// of the batch are still broken, the user must run an operation to fix them, and this node's pending rollback would
	// block that operation. So cancel this node's rollback.
	stillWorking := slices.DeleteFunc(batch.Without(proven), func(o int) bool { return !r.isWorking(o) })
	if len(stillWorking) > 0 && len(batch.Without(proven.Union(stillWorking))) > 0 {
		dropped, err := r.DropUnstartedTransitions(ctx, stillWorking)
		if err != nil {
			return nil, err
		}
		batch = batch.Without(dropped)
	}
	if remaining := batch.Without(proven); len(remaining) > 0 && len(proven) > 0 {
		const batchSucceeded = false
		if err := r.CompleteTransitions(ctx, proven, batchSucceeded); err != nil {
			return nil, err
		}
		batch = remaining
	}
	return batch, fault.New(fault.TimedOut, "the rollback of %s failed%s: %w; it was needed because: %w",
		r.JoinNames(batch), r.jailStatus(batch[0]), rollbackErr, cause).
		WithAdvice("%s", r.failureAdvice(ctx, batch, rollbackErr))
}

// predatesUpgradeAdvice returns the advice for a node whose previous revision predates the chain upgrade at height.
func (r *Runner) predatesUpgradeAdvice(ordinal int, height int64) remedy.Advice {
	if slices.Contains(census.ValidatorsWithMovedKey(r.session.Network), ordinal) {
		return plan.PendingUpgradeAdvice(r.session.Network, r.session.Layout, ordinal)
	}
	return remedy.New("its node needs data from above height %d: %s", height, remedy.Resync(r.session.Layout.Name(ordinal)))
}

// revertRetries is how often a rollback repeats a failed request, once a second.
const revertRetries = 10

// revertWithRetries calls RevertPods, and retries within this process. If the process failed instead, its Job or
// Workflow would be retried only after a back-off, and the validator could be jailed in that time.
func (r *Runner) revertWithRetries(ctx context.Context, ordinals roster.Ordinals) error {
	return backoff.Retry(ctx, retry.WithMaxRetries(revertRetries, retry.NewConstant(time.Second)), func(ctx context.Context) error {
		err := r.RevertPods(ctx, ordinals)
		if fault.HasCode(err, fault.Transient) && !errors.Is(err, workload.ErrClusterUnreadable) && ctx.Err() == nil {
			return retry.RetryableError(err)
		}
		return err
	})
}

// RevertPods deletes the pods that do not run the revision of their recorded rollback. Its error is that of gate.Stop.
func (r *Runner) RevertPods(ctx context.Context, ordinals roster.Ordinals) error {
	refused := gate.Refusals{}
	for _, ordinal := range ordinals {
		nodeStates, err := r.PauseRollouts(ctx)
		if err != nil {
			return err
		}
		record := r.PendingTransition(ordinal)
		record.ToRevision, err = r.restoreTemplate(ctx, nodeStates, ordinal, record.ToRevision)
		if fault.HasCode(err, fault.Config) || fault.HasCode(err, fault.Refused) {
			refused[ordinal] = err
			continue
		} else if err != nil {
			return err
		}
		if record.Pod, err = r.podToRevert(ctx, nodeStates, ordinal, record); err != nil {
			return err
		}
		if err := r.BeginTransitions(ctx, map[int]*v1alpha1.Transition{ordinal: record}); err != nil {
			return err
		}
	}
	if err := r.restoreConfigMaps(ctx, ordinals.Without(refused.Nodes())); err != nil {
		return err
	}
	err := r.Stop(ctx, gate.StopRequest{Purpose: precondition.Rollback, Nodes: ordinals.Without(refused.Nodes())})
	if err != nil && gate.RefusalsIn(err) == nil {
		return err
	}
	maps.Copy(refused, gate.RefusalsIn(err))
	return refused.Err()
}

// podToRevert returns the UID of the pod that a rollback deletes.
func (r *Runner) podToRevert(ctx context.Context, nodeStates *workload.NodeStates, ordinal int, record *v1alpha1.Transition) (string, error) {
	switch node := nodeStates.ByOrdinal[ordinal]; {
	case node.Pod == nil:
	case node.PodRevision != record.ToRevision:
		return string(node.Pod.UID), nil
	case len(record.ConfigMaps) > 0 && (record.Before == nil || !node.Pod.CreationTimestamp.Equal(record.Before.PodCreated)):
		// The pod is recorded while a ConfigMap still has its edit, so that a later run does not delete the next pod too.
		keeper := configmaps.NewKeeper(r.session.Clients, r.session.Network, nodeStates)
		for _, name := range record.ConfigMaps {
			if edit, err := keeper.ReadEdit(ctx, node.Cluster, name); err != nil || edit.CanRestore() || r.keepsUndoneEdit(node, name, edit) {
				return string(node.Pod.UID), err
			}
		}
	case gate.OldPodStillExists(node, record):
		return "", nil // the failed restart never deleted the pod
	}
	return record.Pod, nil
}

// describeChange returns what a rollback has undone, and how the user can fix it.
func describeChange(revertsRevision bool, configMaps []string) (change string, fix remedy.Advice) {
	const template = "the new pod template"
	edit := "the edit of ConfigMap " + fault.JoinNames(configMaps)
	switch {
	case revertsRevision && len(configMaps) == 0:
		return template, remedy.FixTemplate.WithText("fix the pod template").Advice()
	case revertsRevision:
		edit = template + " and " + edit
	case len(configMaps) == 0:
		edit = "an earlier edit of its ConfigMaps"
	}
	return edit, remedy.FixTemplate.WithText("fix the change").Advice()
}

// restoreTemplate makes a node's StatefulSet create pods of an earlier revision. It returns the name under which the
// StatefulSet knows that revision now, which can differ from revision.
func (r *Runner) restoreTemplate(ctx context.Context, nodeStates *workload.NodeStates, ordinal int, revision string) (string, error) {
	templates, err := r.session.Workload.Apply(ctx, r.RolloutPlanner(nodeStates).UpdatesToRollBack(ordinal, revision), r.session.WorkloadWriteAuth())
	return cmp.Or(templates[ordinal], revision), err
}
