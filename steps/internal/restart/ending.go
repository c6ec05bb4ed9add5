package restart

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/configmaps"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file gathers the evidence for transition.EndingOf, and carries out its decision.

// endings has how the restart of each node of a batch ends, by ordinal.
type endings map[int]transition.Ending

func (e endings) nodesWith(outcome transition.Outcome) (nodes roster.Ordinals) {
	for ordinal, ending := range e {
		if ending.Outcome == outcome {
			nodes = append(nodes, ordinal)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// verifyOrRollBackGroup waits for the proof of a group of nodes, and then completes, rolls back, stalls or leaves each restart.
func (r *Runner) verifyOrRollBackGroup(ctx context.Context, ordinals roster.Ordinals, moreRestarts MoreRestarts) error {
	defer r.session.RequireOnlyClustersOf(ordinals)()
	proof := r.Prove(ctx, ordinals, ProofOptions{MoreRestarts: moreRestarts})
	if proof.Result == transition.Interrupted {
		return proof.Err
	}
	isUnscheduled := r.failedRegardlessOfTemplate(ctx, proof.Unproven)
	if isUnscheduled {
		proof.Err = fault.New(fault.TimedOut, "%w: %w", errUnscheduled, proof.Err)
	}
	if len(proof.Proven) > 0 {
		if err := r.CompleteTransitions(ctx, proof.Proven, proof.Err == nil || isUnscheduled || r.mustContinueRollout(proof.Err)); err != nil {
			return err
		}
	}
	if len(proof.Unproven) == 0 {
		return proof.Err
	}
	if proof.Result == transition.Inconclusive {
		if isSuspected, err := r.isTemplateSuspectedOfHalt(ctx, proof.Unproven); err != nil {
			return err
		} else if isSuspected {
			proof.Result = transition.Failed
		}
	}
	if proof.Result == transition.Failed && isUnscheduled {
		proof.Result = transition.Unscheduled
	}
	decided, nodeStates, err := r.decideEndings(ctx, &proof)
	if err != nil {
		return err
	}
	if retried := decided.nodesWith(transition.Retry); len(retried) > 0 { // a key change has only one node
		if err := r.recordFailure(ctx, nodeStates, decided); err != nil {
			return err
		}
		if err := r.retry(ctx, retried[0], decided[retried[0]]); err != nil {
			return r.withRestoredConfigMaps(err)
		}
		return r.withRestoredConfigMaps(r.verifyOrRollBackGroup(ctx, retried, nil))
	}
	return r.rollBackOrStall(ctx, nodeStates, decided, proof, moreRestarts != nil)
}

// rollBackOrStall carries out the endings of unproven restarts. halted is true if the batch began on a halted chain.
func (r *Runner) rollBackOrStall(ctx context.Context, nodeStates *workload.NodeStates, decided endings, proof Proof, halted bool) error {
	cause := proof.Err
	if toRevert, err := r.recordEndings(ctx, nodeStates, decided, proof.Result); err != nil {
		return err
	} else if len(toRevert) > 0 {
		cause = r.rollBack(ctx, nodeStates, toRevert, cause)
	}
	if stalled := decided.nodesWith(transition.Stall); len(stalled) > 0 && ctx.Err() == nil {
		stall := r.describeStall(ctx, stalled, proof.Result, cause, halted)
		if err := r.endTrialOfEdits(ctx, nodeStates, stalled); err != nil {
			return err
		}
		return step.NeedsUser(stalled, stall)
	}
	return cause
}

// decideEndings decides how the unproven restarts end. It adds to the proof's error what keeps a change from being undone.
// nodeStates is nil if no pod has failed.
func (r *Runner) decideEndings(ctx context.Context, proof *Proof) (_ endings, nodeStates *workload.NodeStates, err error) {
	decided := endings{}
	hasFailed := proof.Result == transition.Failed || proof.Result == transition.Unscheduled
	if hasFailed {
		if nodeStates, err = r.ListNodeStates(ctx); err != nil {
			return nil, nil, err
		}
	}
	keeper := configmaps.NewKeeper(r.session.Clients, r.session.Network, nodeStates)
	var obstacles []string
	nodes := proof.Unproven
	if proof.Result == transition.Inconclusive { // the nodes that were restarted to reconnect them share the batch's fate
		nodes = nodes.Union(slices.DeleteFunc(slices.Clone(r.redials.unverifiedNodes), func(ordinal int) bool { return !r.isCutOffForGood(ordinal) }))
	}
	for _, ordinal := range nodes {
		record, evidence := r.PendingTransition(ordinal), transition.Evidence{Result: proof.Result}
		if proof.Result == transition.Inconclusive && r.isCutOffForGood(ordinal) {
			evidence.Result = transition.CutOff
		}
		if hasFailed {
			if proof.Result == transition.Failed && !hasStartedSince(nodeStates.ByOrdinal[ordinal], record) {
				evidence.Result = transition.NotStarted
			}
			obstacles = append(obstacles, r.addRevisionEvidence(ctx, nodeStates, ordinal, &evidence))
			kept, err := r.addConfigMapEvidence(ctx, keeper, nodeStates.ByOrdinal[ordinal], record, &evidence)
			obstacles = append(obstacles, kept...)
			if err != nil {
				return nil, nil, err
			}
		}
		decided[ordinal] = transition.EndingOf(record, evidence)
	}
	for _, obstacle := range slices.Compact(slices.Sorted(slices.Values(obstacles))) {
		if obstacle != "" {
			proof.Err = fault.New(fault.TimedOut, "%w; %s", proof.Err, obstacle)
		}
	}
	return decided, nodeStates, nil
}

// hasStartedSince reports whether a container has started in another pod than the transition replaces.
func hasStartedSince(node workload.NodeState, record *v1alpha1.Transition) bool {
	return node.Pod != nil && string(node.Pod.UID) != record.Pod && workload.HasStartedContainer(node.Pod)
}

// addRevisionEvidence returns why the previous revision cannot run again; empty if no obstacle is known.
func (r *Runner) addRevisionEvidence(ctx context.Context, nodeStates *workload.NodeStates, ordinal int, evidence *transition.Evidence) (obstacle string) {
	record := r.PendingTransition(ordinal)
	if !transition.TestsNewRevision(record) {
		evidence.HasAccidentalRevision = transition.CanRollBack(record) && r.HasAccidentalRevision(ordinal, nodeStates.ByOrdinal[ordinal])
		return ""
	}
	evidence.IsBelowAppliedUpgrade = r.isBelowAppliedUpgrade(nodeStates.ByOrdinal[ordinal].Pod)
	evidence.IsRevisionCleared = r.onlyChangesWorkingHaltHeight(ctx, nodeStates, ordinal)
	if evidence.IsRevisionCleared {
		return ""
	}
	obstacle = r.rollbackObstacle(ctx, nodeStates, ordinal, record)
	evidence.CanRunPreviousRevision = obstacle == "" && r.RolloutPlanner(nodeStates).MayRollBackTo(ordinal, record.FromRevision) &&
		!guardswitch.DisabledByTest("rollback")
	return obstacle
}

// recordEndings marks the blamed revisions as failed, and turns the restarts that are reverted into rollbacks. It returns those
// nodes, with the pods that got the failed revision by accident.
func (r *Runner) recordEndings(ctx context.Context, nodeStates *workload.NodeStates, decided endings, result transition.Result) (roster.Ordinals, error) {
	bystanders, err := r.recordFailedBystanders(ctx, slices.DeleteFunc(decided.nodesWith(transition.Revert), func(o int) bool { return !decided[o].RevertsRevision }))
	if err != nil {
		return nil, err
	}
	for ordinal, ending := range decided { // a bystander shows a fault of the revision, although the batch was not scheduled
		ending.BlamesRevision = ending.BlamesRevision || result == transition.Unscheduled && ending.RevertsRevision && len(bystanders) > 0
		decided[ordinal] = ending
	}
	for _, ordinal := range bystanders {
		decided[ordinal] = transition.Ending{Outcome: transition.Revert, RevertsRevision: true}
	}
	return decided.nodesWith(transition.Revert), r.recordFailure(ctx, nodeStates, decided)
}

// RecordFailedStarts ends the restarts of nodes whose new pods cannot start, without a wait. It returns the nodes that are to be
// rolled back; see RevertPods.
func (r *Runner) RecordFailedStarts(ctx context.Context, nodes roster.Ordinals) (roster.Ordinals, error) {
	if len(nodes) == 0 {
		return nil, nil
	}
	decided, nodeStates, err := r.decideEndings(ctx, &Proof{Unproven: nodes, Result: transition.Failed, Err: errors.New("the new pod cannot start")})
	if err != nil {
		return nil, err
	}
	return decided.nodesWith(transition.Revert), r.recordFailure(ctx, nodeStates, decided)
}

// recordFailure stores the endings of failed restarts in one update of the status.
func (r *Runner) recordFailure(ctx context.Context, nodeStates *workload.NodeStates, decided endings) error {
	var failedRevisions []string
	for _, ordinal := range slices.Sorted(maps.Keys(decided)) {
		if decided[ordinal].BlamesRevision {
			failedRevisions = append(failedRevisions, r.RolloutPlanner(nodeStates).RevisionsOfSameChange(ordinal, r.PendingTransition(ordinal).ToRevision)...)
		}
	}
	toRevert := decided.nodesWith(transition.Revert)
	if len(failedRevisions)+len(toRevert) == 0 {
		return nil
	}
	return r.UpdateStatus(ctx, func(vnet *v1alpha1.ValidatorNetwork) {
		network.FailRollout(vnet, failedRevisions...)
		for _, ordinal := range toRevert {
			record := network.TransitionOf(vnet, ordinal)
			transition.BeginRollback(record, decided[ordinal])
			network.SetTransition(vnet, ordinal, record)
		}
	})
}

// describeStall returns the error for restarts that need a user. halted is true if the batch began on a halted chain.
func (r *Runner) describeStall(ctx context.Context, nodes roster.Ordinals, result transition.Result, cause error, halted bool) error {
	if result == transition.Inconclusive {
		return cause
	}
	if result == transition.JailedAndSyncing {
		return fault.New(fault.TimedOut, "%s is jailed and keeps its new pod", r.JoinNames(nodes)).Wrap(cause).
			WithAdvice("if the node makes no progress, check its log and its remote signer, if any; %s once the node is synced; follow it with: %s",
				remedy.Wait.WithText("reconcile completes the restart"), remedy.Status())
	}
	advice := r.failureAdvice(ctx, nodes, cause)
	if halted {
		advice = remedy.New("%s; if the chain is still halted, find the cause with %s, then run: %s", advice, remedy.Doctor(), remedy.Recover())
	}
	return fault.New(fault.TimedOut, "%s %s after the restart, which cannot be undone%s",
		r.JoinNames(nodes), r.DescribeFailure(nodes, cause), r.jailStatus(nodes[0])).Wrap(cause).WithAdvice("%s", advice)
}
