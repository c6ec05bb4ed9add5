package recovery

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/haltrestart"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// This file restarts the nodes of a halted chain. Each restart is recorded in the ValidatorNetwork's status as a
// transition. The transition is removed once the restart is "proven", that is, the validator has signed new blocks. A
// transition that cannot continue without a user is marked as stalled. A batch is a set of nodes that restart together.

// planTransitions returns, by ordinal, the transitions that restart a chain which is halted at a height. It returns an
// error if a pod would start with an unintended revision or key.
func planTransitions(
	ctx context.Context, session *step.Session, nodeStates *workload.NodeStates, height int64, image string,
) (map[int]*v1alpha1.Transition, error) {
	ordinals := validatorsToRestart(ctx, session, nodeStates)
	if err := plan.CheckRecovery(session.Network, nodeStates, ordinals, image); err != nil {
		return nil, err
	}
	batch := map[int]*v1alpha1.Transition{}
	followers, _ := followersToRestart(ctx, session, nodeStates, image)
	for _, ordinal := range ordinals.Union(followers) {
		record := gate.NewSupersedingTransition(session.Network, nodeStates, ordinal, v1alpha1.TransitionRecover, height)
		record.Image = image
		if err := precondition.CheckAndRecordKeyFromStatus(ctx, session, nodeStates, ordinal, record); err != nil {
			return nil, err
		}
		batch[ordinal] = record
	}
	return batch, nil
}

// validatorsToRestart returns the validators that a recovery restarts. It leaves out these validators, because their
// next pod could not start, and the chain might resume without them:
//   - a validator whose node runs with a key that no handover has accepted
//   - a validator that is being removed, and whose keys were destroyed
//   - a jailed validator whose private key was removed
func validatorsToRestart(ctx context.Context, session *step.Session, nodeStates *workload.NodeStates) roster.Ordinals {
	return slices.DeleteFunc(plan.NodesToRecover(session.Network, nodeStates, session.DesiredValidators), func(o int) bool {
		if runsWithUnacceptedKey(ctx, session, o) {
			name := session.Layout.Name(o)
			handover := remedy.Handover(name).WithParameter(operation.ParamSide, "in").WithParameter(operation.ParamMinSigningHeight, "HEIGHT")
			session.Warn(remedy.New("%s is not restarted, because its node runs with a key that no handover has accepted; "+
				"once the chain runs, finish the move with that key in the Secret (%s), then run: %s", name, handover, remedy.Roll(name)))
			return true
		}
		rosterEntry := network.RosterEntryOf(session.Network, o)
		leaving := !session.DesiredNodes().Has(o) && chain.Status(rosterEntry.State).IsStaked()
		jailed := chain.Status(rosterEntry.State) == chain.Jailed && !plan.WasInConsensusSet(*rosterEntry) && !rosterEntry.RemoteSigner
		if !leaving && !jailed {
			return false
		}
		_, secretHasOnlyPublicKey, err := precondition.ReadSecretKey(ctx, session, o)
		keysDestroyed := leaving && fault.HasCode(err, fault.Config)
		onlyPublicKey := jailed && err == nil && secretHasOnlyPublicKey
		keyless := keysDestroyed || onlyPublicKey
		if keyless {
			session.Log.Warn(session.Layout.Name(o) + " is not restarted, because its Secret has no private key")
		}
		return keyless
	})
}

// runsWithUnacceptedKey reports whether a validator that awaits its key from another network has loaded that key early.
// Its next pod could double-sign with that key, and its volume refuses the temporary key.
func runsWithUnacceptedKey(ctx context.Context, session *step.Session, ordinal int) bool {
	if !plan.IsAwaitingKey(session.Network, ordinal) {
		return false
	}
	temporaryKey := network.RosterEntryOf(session.Network, ordinal).Address
	nodes, _ := session.QueryNodeStatus(ctx, []int{ordinal}) // a node that does not respond is restarted like any other
	return temporaryKey != "" && !nodes[ordinal].MightUseKey(temporaryKey)
}

// recordAndRestart records the transitions of a chain whose halt has just been proven, replaces their pods
// together, and waits until the validators sign new blocks. Nothing is rolled back.
func (r *recovery) recordAndRestart(ctx context.Context, nodeStates *workload.NodeStates, batch map[int]*v1alpha1.Transition) error {
	ordinals := roster.Ordinals(slices.Sorted(maps.Keys(batch)))
	if height := batch[ordinals[0]].Height; r.isAnyNodeAbove(ctx, ordinals, height) {
		return fault.New(fault.Refused, "%w any more: it has passed height %d", errNotHalted, height).
			WithAdvice("to restart the validators of a running chain, run: %s", remedy.Roll())
	}
	r.takeBaselines(ctx, nodeStates, batch)
	if err := r.BeginTransitions(ctx, batch); err != nil {
		return err
	}
	return r.Drive(ctx, ordinals, transition.Recorded, restart.Handlers{
		transition.Stop: func(ctx context.Context, nodes roster.Ordinals) (roster.Ordinals, error) {
			const haltProven = true
			return r.stopPods(ctx, nodes, haltProven)
		},
		transition.Prove: func(ctx context.Context, nodes roster.Ordinals) (roster.Ordinals, error) {
			return nil, r.verifyBatch(ctx, nodes)
		},
	})
}

// takeBaselines records each node's height and a block hash before the restart, so that a loss of chain data can be
// detected afterwards. For a validator whose node is down, the baseline only states that it had data.
func (r *recovery) takeBaselines(ctx context.Context, nodeStates *workload.NodeStates, batch map[int]*v1alpha1.Transition) {
	nodes := r.NodeStatuses(ctx, nil, slices.Sorted(maps.Keys(batch)))
	for _, o := range slices.Sorted(maps.Keys(nodes)) {
		r.Baselines.RecordReferenceBlock(ctx, census.Endpoint(r.session.Network, o), nodes[o].Height)
	}
	for o, t := range batch {
		status, responds := nodes[o]
		// A validator in the consensus set must have had chain data, even if its node is down now. Record height 1,
		// which stands for "had some data". The exception is a pod with the wrapper rollcall-node. The wrapper refuses
		// to start on an empty volume, so a lack of data might be the very reason why that node is down.
		if !responds && r.isInConsensusSet(o) && !nodepod.UsesWrapper(workload.NodeContainer(nodeStates.ByOrdinal[o].Pod)) {
			status.Height = 1
		}
		r.Baselines.RecordBaseline(t, nodeStates.ByOrdinal[o].Pod, status.Height)
	}
}

// stallOnDataLossOrRefusal marks the batch as stalled if cause reports that a node has lost chain data (see takeBaselines), or
// if cause is a refusal. It returns any other error as it is.
func (r *recovery) stallOnDataLossOrRefusal(batch roster.Ordinals, cause error) error {
	if advice := r.Baselines.AdviceFor(cause); !advice.IsEmpty() {
		return step.NeedsUser(batch, fault.New(fault.TimedOut, "the recovery has stopped").Wrap(cause).WithAdvice("%s", advice))
	}
	if fault.HasCode(cause, fault.Refused) {
		return step.NeedsUser(batch, cause)
	}
	return cause
}

// Handlers returns the actions that continue the recovery of an earlier run.
func Handlers(session *step.Session, runner *restart.Runner) restart.Handlers {
	r := &recovery{runner, session}
	return restart.Handlers{transition.Stop: r.proveHaltAndStop, transition.Prove: r.proveResumed}
}

// proveHaltAndStop proves the halt again before it replaces a pod, because the earlier run's proof is out of date.
func (r *recovery) proveHaltAndStop(ctx context.Context, batch roster.Ordinals) (stopped roster.Ordinals, _ error) {
	height, err := r.proveHalt(ctx)
	haltProven := !errors.Is(err, errNotHalted)
	if err == nil {
		err = r.EditTransitions(ctx, batch, func(record *v1alpha1.Transition) { record.Height = max(record.Height, height) })
	}
	if err != nil && haltProven {
		return nil, err
	}
	if stopped, err = r.stopPods(ctx, batch, haltProven); err == nil && len(stopped) == 0 {
		err = r.settle(ctx)
	}
	return stopped, err
}

func (r *recovery) proveResumed(ctx context.Context, batch roster.Ordinals) (roster.Ordinals, error) {
	// The transitions' Height is 0 if no node responded during the halt. Use the current height, because the
	// restart is proven only by blocks above a known height.
	if observed := r.LastCensus; observed != nil && r.PendingTransition(batch[0]).Height == 0 {
		if err := r.EditTransitions(ctx, batch, func(record *v1alpha1.Transition) { record.Height = observed.Height }); err != nil {
			return nil, err
		}
	}
	if err := r.verifyBatch(ctx, batch); err != nil {
		return nil, err
	}
	return nil, r.settle(ctx)
}

// settle does what follows the last restart of an earlier run's recovery.
func (r *recovery) settle(ctx context.Context) error {
	if len(network.NodesInTransition(r.session.Network)) > 0 {
		return nil
	}
	if err := r.KeepRevisionsOnEviction(ctx); err != nil {
		return err
	}
	return haltrestart.AddSecondPeerPath(ctx, r.session, r.Runner)
}

// hasWrittenTemplates reports whether the recovery has already written its pod templates.
func (r *recovery) hasWrittenTemplates(batch roster.Ordinals) bool {
	return slices.ContainsFunc(batch, func(o int) bool { return r.PendingTransition(o).ToRevision != "" })
}

// stopPods replaces the pods of the batch, and returns the nodes to prove. haltProven is true if the chain has just been
// proven to be halted.
func (r *recovery) stopPods(ctx context.Context, batch roster.Ordinals, haltProven bool) (stopped roster.Ordinals, err error) {
	if haltProven {
		if err := r.writeTemplates(ctx, batch); err != nil {
			return nil, err
		}
	}
	nodeStates, err := r.PauseRollouts(ctx)
	if err != nil {
		return nil, err
	}
	haltProven = haltProven && !r.isAnyNodeAbove(ctx, batch, r.PendingTransition(batch[0]).Height)
	if !haltProven {
		batch, err = r.skipRunningValidators(ctx, batch)
		if err != nil || len(batch) == 0 {
			return nil, err
		}
	}
	r.session.Log.Info("restarting " + r.JoinNames(batch))
	// If a pod was scaled away meanwhile, Kubernetes stops it, and startMissingPods starts it again.
	nodesToStop := slices.DeleteFunc(slices.Clone(batch), func(o int) bool { return !nodeStates.ByOrdinal[o].ExpectsPod })
	request := gate.StopRequest{Purpose: precondition.Recovery, Nodes: nodesToStop, NodeStates: nodeStates, QuorumCheckedAt: time.Now()}
	if haltProven {
		height := r.PendingTransition(batch[0]).Height
		request.IsHaltEnding = func(ctx context.Context) bool { return r.isAnyNodeAbove(ctx, nodesToStop, height) }
	}
	// If the deletion is delayed or a new block appears, Stop fails with a transient error, and the next attempt proves
	// the halt again.
	refusal := r.Stop(ctx, request)
	if refusal != nil {
		refused := gate.RefusalsIn(refusal).Nodes()
		if len(refused) == 0 || fault.HasCode(refusal, fault.Transient) {
			return nil, r.stallOnDataLossOrRefusal(batch, refusal)
		}
		// The advice must name the recover command rather than say "run the command again", because a run of any other
		// command might be finishing this recovery.
		recoverCommand := remedy.RecoverWith(r.PendingTransition(refused[0]).Image)
		refusal = fault.MapAdvice(refusal, func(advice remedy.Advice) remedy.Advice { return advice.WithRepeatCommand(recoverCommand) })
		if plan.HaveThirdOfPower(r.session.Network, refused, r.session.DesiredValidators) {
			// Without the refused nodes there is no quorum, so no restart can be proven.
			return nil, step.NeedsUser(batch, refusal)
		}
		// Mark the refused nodes as stalled in the status now, because the run continues with the other nodes, and
		// might return their error instead.
		refusal = r.session.StoreStalls(ctx, step.NeedsUser(refused, refusal))
		batch = batch.Without(refused)
	}
	if haltProven { // missing pods start last, so that they cannot resume the chain before the other pods are stopped
		if _, err := r.startMissingPods(ctx, plan.MissingPods); err != nil {
			return nil, err
		}
	}
	return batch, refusal
}

// writeTemplates writes the pod templates, prevents the StatefulSets from recreating pods with the previous revision, and
// records the revision that each pod must get.
func (r *recovery) writeTemplates(ctx context.Context, batch roster.Ordinals) error {
	nodeStates, err := r.PauseRollouts(ctx)
	if err != nil {
		return err
	}
	record := r.PendingTransition(batch[0])
	// A pod template might have been edited since the plan of an earlier run.
	if err := plan.CheckRecovery(r.session.Network, nodeStates, batch, record.Image); err != nil && r.ResumesEarlierRun {
		return step.NeedsUser(batch, err)
	}
	// A pod template might have undeployed changes that the recovery must leave out. Bases maps each such template to
	// the earlier, working revision that gets the image instead.
	deployment := rollout.ImageDeployment{Image: record.Image, HaltedNodes: batch}
	if deployment.Bases, err = haltrestart.BaseRevisions(ctx, r.session, nodeStates, batch, record.Image, haltrestart.AtHalt); err != nil {
		return err
	}
	// Workloads that are scaled to zero get the image too, because a later scale-up needs it.
	deployment.Nodes = batch.Union(slices.DeleteFunc(slices.Sorted(maps.Keys(nodeStates.ByOrdinal)), func(ordinal int) bool {
		return nodeStates.ByOrdinal[ordinal].ExpectsPod || roster.IsFollower(ordinal)
	}))
	// Remove every halt height except that of the next upgrade. Any other halt height belongs to an upgrade that was
	// cancelled too late for a rolling restart. Also remove a halt height that only some nodes have, because no time may be
	// left to set it on the others. Reconcile sets it again if there is.
	deployment.HaltHeightsToRemove = slices.DeleteFunc(r.RolloutPlanner(nodeStates).HaltHeights(), func(height int64) bool {
		lacksHeight := func(ordinal int) bool {
			node := nodeStates.ByOrdinal[ordinal]
			return node.HaltHeight != height || node.Pod != nil && workload.HaltHeight(workload.NodeContainer(node.Pod)) != height
		}
		return height == plan.NextHaltHeight(r.session.Network, record.Height) && !slices.ContainsFunc(roster.WithoutFollowers(batch), lacksHeight)
	})
	plans := r.RolloutPlanner(nodeStates).UpdatesToDeploy(deployment)
	if err := r.ApplyWorkloadChanges(ctx, plans); err != nil {
		return err
	}
	gate.ReportReverted(ctx, r.session, nodeStates, plans)
	if nodeStates, err = r.ListNodeStates(ctx); err != nil {
		return err
	}
	return r.UpdateStatus(ctx, func(vnet *v1alpha1.ValidatorNetwork) {
		for _, ordinal := range batch {
			record, nodeState := network.TransitionOf(vnet, ordinal), nodeStates.ByOrdinal[ordinal]
			record.ToRevision = nodeState.TemplateRevision
			if nodeState.IsOutdated { // the pod might have been recreated with the previous revision since the plan
				record.Pod = string(nodeState.Pod.UID)
			}
			network.SetTransition(vnet, ordinal, record)
		}
	})
}

// skipRunningValidators handles a chain that has resumed during the recovery. It cancels the restart of the validators
// that the chain might now depend on. It also cancels the restart of validators without a pod, because on a running
// chain only a scale-up is allowed to start a pod. It returns the validators that must still restart.
func (r *recovery) skipRunningValidators(ctx context.Context, batch roster.Ordinals) (toRestart roster.Ordinals, err error) {
	nodeStates, err := r.ListNodeStates(ctx)
	if err != nil {
		return nil, err
	}
	observed, err := r.TakeCensus(ctx, batch...)
	if err != nil {
		return nil, err
	}
	templatesWritten := r.hasWrittenTemplates(batch)
	toRestart = slices.DeleteFunc(slices.Clone(batch), func(ordinal int) bool {
		nodeState, record := nodeStates.ByOrdinal[ordinal], r.PendingTransition(ordinal)
		if !templatesWritten || !nodeState.ExpectsPod {
			return true
		}
		return gate.NeedsPodReplacement(nodeState, record) && mightBeVoting(observed, ordinal, nodeState, record.Height)
	})
	skipped := batch.Without(toRestart)
	if len(skipped) == 0 {
		return toRestart, nil
	}
	r.session.RecordEvent(ctx, network.EventWarning, v1alpha1.EventRecoveryIncomplete,
		remedy.New("the chain resumed before the recovery restarted %s; deploy a pending pod template with: %s",
			r.JoinNames(skipped), remedy.Roll()).String())
	return toRestart, r.UpdateStatus(ctx, func(vnet *v1alpha1.ValidatorNetwork) {
		for _, ordinal := range skipped {
			network.SetTransition(vnet, ordinal, nil)
		}
	})
}

// mightBeVoting reports whether a validator might be voting on a chain that was halted at the given height, and has
// resumed.
//
// A node with a block above that height counts as voting. For a node without such a block, a ready pod counts only
// until the chain has produced two more blocks. After that, the node is probably stuck at the height of the halt, and a
// stuck node can stay ready.
func mightBeVoting(observed *census.Census, ordinal int, nodeState workload.NodeState, height int64) bool {
	validator := observed.Get(ordinal)
	if validator == nil || validator.Node == nil {
		return workload.IsReady(nodeState.Pod)
	}
	return validator.Node.Height > height || workload.IsReady(nodeState.Pod) && observed.Height < height+2
}

// awaitSignaturesOrStall waits for the restarted validators' signatures, and stalls the transitions of those that do not sign.
func (r *recovery) awaitSignaturesOrStall(ctx context.Context, batch roster.Ordinals) error {
	height := r.PendingTransition(batch[0]).Height
	proof := r.Prove(ctx, batch, restart.ProofOptions{Abort: r.newAbortCheck(height)})
	proven, unproven, cause := proof.Proven, proof.Unproven, proof.Err
	if proof.Result == transition.Interrupted {
		return cause // the next run continues
	}
	if len(proven) > 0 {
		if err := r.CompleteTransitions(ctx, proven, cause == nil); err != nil {
			return err
		}
	}
	// A higher block alone does not show that the chain has resumed: nodes might execute the block at which they
	// failed, and still lack a quorum for the next.
	chainResumed := func() bool {
		if slices.ContainsFunc(proven, r.isInConsensusSet) {
			return true
		}
		canCompare := height > 0 || roster.IsFollower(unproven[0])
		return canCompare && proof.Result != transition.Inconclusive && r.isAnyNodeAbove(ctx, batch.Union(r.session.DesiredValidators), height)
	}
	switch {
	case len(unproven) == 0, !r.Baselines.AdviceFor(cause).IsEmpty():
		return r.stallOnDataLossOrRefusal(unproven, cause)
	case chainResumed():
		// Turn the transitions of the nodes that do not sign into ordinary restarts. The periodic reconciliation leaves
		// such a restart alone until the node works.
		if err := r.EditTransitions(ctx, unproven,
			func(record *v1alpha1.Transition) { transition.ChangeKind(record, v1alpha1.TransitionRestart) }); err != nil {
			return err
		}
		return step.NeedsUser(unproven, fault.New(fault.TimedOut, "the chain has resumed, but %s %s",
			r.JoinNames(unproven), r.DescribeFailure(unproven, cause)).Wrap(cause).
			WithAdvice("%s", r.failedNodeAdvice(unproven[0])))
	}
	stallErr := fault.New(fault.TimedOut, "the chain did not resume, and nothing was rolled back").Wrap(cause).
		WithAdvice("find the cause with: %s", remedy.Doctor())
	if diagnosis, err := r.session.DiagnoseHalt(ctx); err == nil && diagnosis.Reason != census.CauseUnknown {
		stallErr = fault.New(fault.TimedOut, "the chain did not resume, and nothing was rolled back").
			Because("%s", diagnosis.Message).WithAdvice("%s", diagnosis.FullAdvice())
	}
	for _, ordinal := range network.NodesInTransition(r.session.Network).Without(batch) {
		// A node whose restart was refused may be the relay that the others need.
		if record := r.PendingTransition(ordinal); record.Kind == v1alpha1.TransitionRecover && record.Stalled != "" {
			stallErr = stallErr.WithAdvice("%s", network.AdviceFromMessage(r.session.Network, record.Stalled))
			break
		}
	}
	if record := r.PendingTransition(unproven[0]); record.Image == "" && record.FromRevision != "" && record.FromRevision != record.ToRevision {
		stallErr = stallErr.WithAdvice("the recovery has deployed a changed pod template; if that is the cause, %s and %s; otherwise %s",
			remedy.FixTemplate.WithText("fix or revert it"), remedy.RunCommandAgain, stallErr.Advice)
	}
	// Do not mark pods on a lost Kubernetes node as stalled. They start when that node returns, and the periodic
	// reconciliation might then have to reconnect them to their peers.
	if errors.Is(cause, restart.ErrKubernetesNodeLost) {
		return stallErr
	}
	return step.NeedsUser(unproven, stallErr)
}

// isInConsensusSet reports whether a validator is in the consensus set. Only the proven restart of such a validator
// shows that the chain has resumed, because it needs signatures in new blocks. Other restarts, such as that of a
// validator whose key has moved to another ValidatorNetwork, count as proven without new blocks.
func (r *recovery) isInConsensusSet(ordinal int) bool {
	rosterEntry := network.RosterEntryOf(r.session.Network, ordinal)
	return rosterEntry != nil && plan.WasInConsensusSet(*rosterEntry)
}

// newAbortCheck returns a function that ends the wait for signatures if the pods keep failing. A halted chain alone
// does not end the wait, because the nodes might need a long time to replay their last block.
func (r *recovery) newAbortCheck(height int64) func(context.Context, restart.PollState) error {
	var failingSince time.Time
	alreadyResumed := r.ResumesEarlierRun && height > 0 &&
		r.LastCensus != nil && r.LastCensus.Height > height+1
	return func(ctx context.Context, poll restart.PollState) error {
		switch {
		case (alreadyResumed || poll.BlockMonitor.BlockCount() > 0) && r.IsUpgradeWaiting(ctx, poll.BlockMonitor):
			return fault.New(fault.TimedOut, "the chain has halted again, and an upgrade is pending")
		case poll.PodErrors == "" || poll.MakesProgress, !poll.NoBlocksVisible && (poll.AnyPodStarting || r.allFailuresAreTransient()):
			failingSince = time.Time{}
		case failingSince.IsZero():
			failingSince = time.Now()
		case time.Since(failingSince) > r.Timeouts.TroubleAfter:
			return fault.New(fault.TimedOut, "%s", poll.PodErrors)
		}
		return nil
	}
}

// allFailuresAreTransient reports whether every failing pod of the recovery has exited for a cause that passes by
// itself. For example, the wrapper rollcall-node does not start a node with a new key while the node's peers are down.
// The node exits, and the kubelet's back-off can keep it down for a while even after the peers have started. That delay
// is not a failure of the recovery.
func (r *recovery) allFailuresAreTransient() bool {
	return r.LastCensus != nil && !slices.ContainsFunc(network.NodesInTransition(r.session.Network), func(o int) bool {
		pod := r.LastCensus.NodeStates.ByOrdinal[o].Pod
		exit := workload.LastExit(pod)
		return !workload.IsReady(pod) && (exit == nil || fault.Code(exit.ExitCode) != fault.Transient)
	})
}

// failedNodeAdvice returns the advice for a node that does not work although the chain has resumed.
func (r *recovery) failedNodeAdvice(ordinal int) remedy.Advice {
	name := r.session.Layout.Name(ordinal)
	if r.LastCensus != nil {
		if image := workload.UnpullableImage(r.LastCensus.NodeStates.ByOrdinal[ordinal].Pod); image != "" {
			return remedy.New("%s; then run: %s", workload.PullFailureAdvice(image), remedy.Roll(name))
		}
	}
	return remedy.New("%s and run %s, or replace its data: %s", remedy.FixNode.WithText("fix the pod"), remedy.Roll(name), remedy.Resync(name))
}
