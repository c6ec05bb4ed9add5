package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/haltheight"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// This file has the main loop of an upgrade: wait until chain nodes halt, write the new image into their pod templates,
// replace their pods, and repeat until the nodes work. A "run" is one Job or Workflow that holds the network's lock.

// ErrPostponed is wrapped in the error of a run that holds the lock for an upgrade which the chain has moved far
// ahead. The run then waits for the height again, without the lock.
var ErrPostponed = errors.New("was postponed")

var errTemplateReverted = errors.New("another writer keeps reverting")

// deployResult is the result of a completed upgrade.
type deployResult struct {
	Upgrade           chain.Upgrade
	SigningValidators int             // validators that sign with the new binary
	ReplacedPods      int             // the number of replaced pods
	NodesNotUpgraded  roster.Ordinals // nodes that are not yet verified to work with the new binary
	Skipped           bool            // the chain has continued without applying the plan
}

// deploy waits until nodes halt for an upgrade, replaces their pods, and verifies that they sign above the upgrade's
// height. The caller must hold the lock. requestedByUser is true if a user has started the run for this upgrade.
func deploy(
	ctx context.Context, session *step.Session, runner *restart.Runner, handovers Handovers, upgrade chain.Upgrade, lateNodesLimit step.WaitLimit,
	requestedByUser bool,
) (deployResult, error) {
	states, err := runner.ListNodeStates(ctx)
	if err != nil {
		return deployResult{}, err
	}
	run := &upgradeRun{
		session: session, runner: runner, handovers: handovers, lateNodesLimit: lateNodesLimit, verifier: gate.NewVerifier(session, runner.Timeouts),
		targetNodes: NodesToUpgrade(ctx, session, states).Union(states.UnreadableNodes()),
		record:      v1alpha1.UpgradeStatus{Name: upgrade.Name, Height: upgrade.Height}, replacementCounts: map[int]int{},
		lastRefusals:      map[int]replacementRefusal{},
		reportedTemplates: map[string]bool{}, retryRequested: requestedByUser, deadline: time.Now().Add(runner.StartTimeout()),
	}
	run.candidateNodes, run.startTracker = run.targetNodes, runner.NewStartTracker(run.verifier)
	if record := network.UpgradeRecord(session.Network, upgrade.Name); record != nil {
		run.record, run.started, run.onlyLateNodesRemain = *record.DeepCopy(), true, record.Applied && !requestedByUser
	}
	// An earlier run may have marked nodes as "stalled", which means that they need a user. Clear those marks if a user
	// has repeated the command. This run may have to restart a node that loses its peers, and it never restarts a
	// stalled node for that purpose.
	stalled := slices.DeleteFunc(run.stallableNodes(run.targetNodes), func(o int) bool { return runner.PendingTransition(o).Stalled == "" })
	if run.retryRequested && len(stalled) > 0 {
		if err := runner.EditTransitions(ctx, stalled, func(pendingWork *v1alpha1.Transition) { pendingWork.Stalled = "" }); err != nil {
			return deployResult{}, err
		}
	}
	for {
		next, err := run.awaitNextAction(ctx)
		switch {
		case err != nil:
		case next.done:
			return run.finish(ctx, next)
		case len(next.nodesAwaitingHandover) > 0:
			run.resumedHandovers = run.resumedHandovers.Union(next.nodesAwaitingHandover[:1])
			err = ignoreUnlessFatal(ctx, session, handovers.ResumeRelease(ctx, next.nodesAwaitingHandover[0]),
				"the handover of "+session.Layout.Name(next.nodesAwaitingHandover[0]))
		case !next.heightMoved:
			err = run.applyAction(ctx, next)
		}
		if err != nil {
			return deployResult{}, run.handleFailure(ctx, err)
		}
	}
}

// upgradeRun is the state of one run of an upgrade. For each pod that the run replaces, it writes a transition: a
// record in the ValidatorNetwork's status that stays until the node signs, or has synced, with the new binary.
type upgradeRun struct {
	session           *step.Session
	runner            *restart.Runner
	handovers         Handovers
	lateNodesLimit    step.WaitLimit     // how long to wait for nodes that are behind, once the others sign
	verifier          *gate.Verifier     // checks the signatures of the restarted nodes
	startTracker      *gate.StartTracker // tracks the progress of their startup
	candidateNodes    roster.Ordinals    // the nodes whose workloads the upgrade may change, including unreachable nodes
	targetNodes       roster.Ordinals    // the candidates that get the upgrade's current image
	reportedTemplates map[string]bool    // the revisions of the undeployed templates whose reversal was reported in an event

	record              v1alpha1.UpgradeStatus
	started             bool // status.upgrades has the record
	onlyLateNodesRemain bool // the upgrade is already applied, and this automatic run only upgrades the nodes that halted late
	// retryRequested becomes true when a user starts the run, or corrects the image during the run. The next call of
	// applyAction resets it. While it is true, a pod that was already replaced but is not verified gets another chance:
	// it is replaced again if its pod template has changed, or if it keeps failing.
	retryRequested    bool
	highestBlock      int64                      // the highest block seen
	deadline          time.Time                  // when the wait for the replaced pods times out
	replacementCounts map[int]int                // how often each node's pod was replaced, by ordinal
	lastRefusals      map[int]replacementRefusal // by ordinal
	keptPods          map[int]error              // why a halted node keeps its pod, by ordinal
	// syncedNodes are the ready nodes that follow a running chain above the upgrade's height.
	syncedNodes               roster.Ordinals
	haltedNodes               roster.Ordinals // nodes that this run has seen halt
	unreachableClusterNodes   roster.Ordinals // nodes whose cluster did not respond to the last poll
	nodesBehindAppliedUpgrade roster.Ordinals // nodes that are below the height although the rest of the chain has passed it
	resumedHandovers          roster.Ordinals // nodes whose handover (a move of the key to another signer) this run has resumed
	pulledImage               *string         // the image that this run has pulled in advance, if any
	lastWarning               remedy.Advice   // the last warning of warnOfObstacles
	obstaclesCheckedAt        time.Time       // when warnOfObstacles last checked
	// failedDoubleSignCheck is true once a node has failed to start because it found its own signature.
	failedDoubleSignCheck bool
	// haltCause is the last diagnosis of the current halt; zero if there is none.
	haltCause census.Diagnosis
}

// replacementRefusal records why and when the safety checks last refused to replace a node's pod.
type replacementRefusal struct {
	cause error
	at    time.Time
}

func (run *upgradeRun) upgrade() chain.Upgrade {
	return chain.Upgrade{Name: run.record.Name, Height: run.record.Height}
}

// hasUpgradeTransition reports whether a node has a transition of this upgrade. A transition from an earlier upgrade
// does not count, because it is no evidence that the node has halted again.
func (run *upgradeRun) hasUpgradeTransition(ordinal int) bool {
	pendingWork := network.TransitionOf(run.session.Network, ordinal)
	return pendingWork != nil && pendingWork.Kind == v1alpha1.TransitionUpgrade && pendingWork.Height >= run.record.Height
}

// awaitsVerification reports whether a node has reached the height, and has not signed or synced with the new binary
// yet. An upgrade transition normally shows that. But a node has only one transition, and a node with an unfinished key
// change or resync keeps the one that it has. Such a node counts if the upgrade is in progress, and its pod no longer
// has the previous binary.
func (run *upgradeRun) awaitsVerification(ordinal int, state workload.NodeState) bool {
	keepsOwnTransition := transition.TraitsOf(network.TransitionOf(run.session.Network, ordinal)).KeepsRevision()
	inProgress := run.started && !run.record.Applied
	return run.hasUpgradeTransition(ordinal) ||
		keepsOwnTransition && inProgress && rollout.UpgradeThatOutdatesPod(run.session.Network, state) == nil
}

// isStoppedForResync reports whether an interrupted resync has scaled a validator's StatefulSet to zero.
func (run *upgradeRun) isStoppedForResync(ordinal int, state workload.NodeState) bool {
	pendingWork := run.runner.PendingTransition(ordinal)
	return transition.TraitsOf(pendingWork).ReplacesData && pendingWork.Stalled == "" && !state.ExpectsPod
}

// hasTargetTemplate reports whether a pod has its workload's current template, and that template has the upgrade's
// image.
func (run *upgradeRun) hasTargetTemplate(state workload.NodeState) bool {
	return !state.IsOutdated && (run.record.Image == "" || state.TemplateImage == run.record.Image)
}

// needsNewBinary reports whether a node's pod lacks the new binary.
func (run *upgradeRun) needsNewBinary(ordinal int, state workload.NodeState) bool {
	image := workload.NodeContainer(state.Pod).Image
	switch {
	case state.Pod == nil:
		return false
	case slices.Contains(run.record.PreviousRevisions, state.PodRevision), slices.Contains(run.record.PreviousImages, image):
		return true
	case run.hasTargetTemplate(state):
		return false
	case !run.started:
		return true
	case run.syncedNodes.Has(ordinal): // the node already works, and replacing all such pods together would halt the chain again
		return false
	}
	// The pod has neither a known previous binary nor the target template. While it is unverified, it is replaced if it
	// has the wrong image, or on a user's retry. A retry leaves it alone if the template has the previous binary again.
	templateReverted := rollout.UpgradeThatOutdates(run.session.Network, state.TemplateRevision, state.TemplateImage) != nil &&
		!guardswitch.DisabledByTest("upgrade-keeps-running-pods")
	wrongImage := run.record.Image != "" && image != run.record.Image
	return run.awaitsVerification(ordinal, state) && (run.retryRequested && !templateReverted || wrongImage)
}

// recordPreviousRevisions records the revisions and images that have the previous binary, and so must not run above the
// height. It skips two kinds of nodes, whose revisions can run above the height:
//   - A node that runs Cosmovisor.
//   - A node whose pod has the same revision as a node that has already passed the height.
func (run *upgradeRun) recordPreviousRevisions(next nextAction, nodes roster.Ordinals) {
	add := func(list *[]string, item string) {
		if item != "" && !slices.Contains(*list, item) {
			*list = append(*list, item)
		}
	}
	var passedRevisions []string
	for _, ordinal := range next.nodesAboveHeight {
		passedRevisions = append(passedRevisions, next.nodeStates.ByOrdinal[ordinal].PodRevision)
	}
	for _, ordinal := range nodes {
		state := next.nodeStates.ByOrdinal[ordinal]
		if state.RunsCosmovisor || slices.Contains(passedRevisions, state.PodRevision) {
			continue
		}
		target := cmp.Or(run.record.Image, state.TemplateImage)
		provenRevision := run.runner.RolloutPlanner(next.nodeStates).ProvenRevision(ordinal)
		for _, revision := range []string{state.PodRevision, state.CurrentRevision, state.TemplateRevision, provenRevision} {
			if revision != state.TemplateRevision || state.TemplateImage != target {
				add(&run.record.PreviousRevisions, revision)
			}
		}
		if state.TemplateImage != target {
			add(&run.record.PreviousImages, state.TemplateImage)
		}
		if image := workload.NodeContainer(state.Pod).Image; state.IsOutdated && image != target {
			add(&run.record.PreviousImages, image)
		}
	}
}

// recordStart records the upgrade and the transitions of the halted nodes in one status update.
func (run *upgradeRun) recordStart(ctx context.Context, next nextAction) error {
	states, halted := next.nodeStates, next.haltedNodes
	run.recordNewlySeenNodes(next)
	for _, ordinal := range halted {
		// To skip an upgrade, a user adds --unsafe-skip-upgrades to the template and keeps the previous image. That
		// image must then no longer count as outdated.
		state := states.ByOrdinal[ordinal]
		usesTemplateImage := run.retryRequested && run.record.Image == "" && !run.record.Applied
		if usesTemplateImage && !slices.Contains(run.record.PreviousRevisions, state.TemplateRevision) {
			run.record.PreviousImages = slices.DeleteFunc(run.record.PreviousImages, func(image string) bool { return image == state.TemplateImage })
		}
	}
	run.started, run.record.Unvoted = true, run.record.Unvoted || haltheight.OfUpgrade(run.session, run.record.Name) > 0
	return run.runner.UpdateStatus(ctx, func(vnet *v1alpha1.ValidatorNetwork) {
		if run.record.Name != "" {
			network.SetUpgradeRecord(vnet, run.record)
		}
		for _, ordinal := range nodesBeingUpgraded(vnet) {
			// Remove a transition that an earlier upgrade has left, because no other run would remove it.
			if network.TransitionOf(vnet, ordinal).Height < run.record.Height {
				network.SetTransition(vnet, ordinal, nil)
			}
		}
		for _, ordinal := range halted {
			if needsUpgradeTransition(run.session, vnet, states, ordinal) {
				pendingWork := gate.NewSupersedingTransition(vnet, states, ordinal, v1alpha1.TransitionUpgrade, run.record.Height)
				run.runner.Baselines.RecordBaseline(pendingWork, states.ByOrdinal[ordinal].Pod, run.record.Height)
				network.SetTransition(vnet, ordinal, pendingWork)
			}
		}
	})
}

// needsUpgradeTransition reports whether a halted node gets an upgrade transition. That transition supersedes an
// unfinished restart, but not an unfinished key change or resync.
//
// A validator's transition is stored in its entry of status.roster. A leftover node therefore gets no transition: a
// validator's node that has its own StatefulSet, is no longer desired, and has no such entry.
func needsUpgradeTransition(session *step.Session, vnet *v1alpha1.ValidatorNetwork, states *workload.NodeStates, ordinal int) bool {
	keepsOwnTransition := transition.TraitsOf(network.TransitionOf(vnet, ordinal)).KeepsRevision()
	if keepsOwnTransition {
		return false
	}
	return states.SharedStatefulSet != nil || roster.IsFollower(ordinal) ||
		session.DesiredNodes().Has(ordinal) || network.RosterEntryOf(vnet, ordinal) != nil
}

// maxReplacements bounds how often one run replaces a node's pod.
const maxReplacements = 5

// applyAction records the upgrade, writes the image into the pod templates, and replaces the pods that next lists.
func (run *upgradeRun) applyAction(ctx context.Context, next nextAction) error {
	if next.clusterReturned { // the time that a cluster was unreachable does not count against its nodes
		run.deadline = time.Now().Add(run.runner.StartTimeout())
	}
	// If there is still something to change after the deadline, another client keeps undoing this run's changes.
	if run.started && time.Now().After(run.deadline) {
		return fault.New(fault.TimedOut, "%w the pod template", errTemplateReverted)
	}
	// A node that halts late needs as long to start as the others.
	if !run.started || slices.ContainsFunc(next.haltedNodes, func(ordinal int) bool { return !run.haltedNodes.Has(ordinal) }) {
		run.haltedNodes = run.haltedNodes.Union(next.haltedNodes)
		run.deadline = time.Now().Add(run.runner.StartTimeout())
	}
	if err := run.writeTemplates(ctx, next); err != nil {
		return err
	}
	states, err := run.runner.ListNodeStates(ctx)
	if err != nil {
		return err
	}
	var pods []gate.PodDeletion
	for _, ordinal := range next.haltedNodes.Union(next.prematureNodes) {
		state, observedPod := states.ByOrdinal[ordinal], next.nodeStates.ByOrdinal[ordinal].Pod
		revision := state.TemplateRevision
		switch {
		case state.ClusterErr != nil:
			continue
		case next.prematureNodes.Has(ordinal):
			revision = state.CurrentRevision
		case run.record.Image == "" && slices.Contains(run.record.PreviousRevisions, revision):
			return outdatedTemplateError(states, ordinal)
		case run.record.Image != "" && state.TemplateImage != run.record.Image &&
			rollout.UpgradeThatOutdates(run.session.Network, "", state.TemplateImage) != nil:
			continue // another client has reverted the image; the next poll sets it again
		}
		run.replacementCounts[ordinal]++
		if run.replacementCounts[ordinal] > maxReplacements {
			return fault.New(fault.TimedOut, "%s was recreated with the wrong binary %d times: %w %s",
				states.Layout.DisplayName(ordinal), maxReplacements, errTemplateReverted, states.Layout.Workload(ordinal))
		}
		pods = append(pods, gate.PodDeletion{Ordinal: ordinal, Pod: observedPod, Revision: revision})
	}
	run.retryRequested = false
	return run.replacePods(ctx, states, pods)
}

// replacePods deletes the pods. If the deletion is refused because another client has changed a pod template since
// states was read, it returns no error: the next poll sets the image again.
func (run *upgradeRun) replacePods(ctx context.Context, states *workload.NodeStates, pods []gate.PodDeletion) error {
	if len(pods) == 0 {
		return nil
	}
	run.session.Log.Info(fmt.Sprintf("replacing %s at height %d", plan.CountNoun(len(pods), "pod"), run.record.Height))
	began := time.Now()
	err := run.runner.Stop(ctx, gate.StopRequest{Purpose: precondition.Upgrade, Deletions: pods, NodeStates: states})
	run.deadline = run.deadline.Add(time.Since(began))   // a slow stop must not use up the time for the start
	if refused := gate.RefusalsIn(err); refused != nil { // the other nodes continue, and the next poll reports the cause
		for ordinal, refusal := range refused {
			run.lastRefusals[ordinal] = replacementRefusal{refusal, time.Now()}
			run.replacementCounts[ordinal]--
			if run.replacementCounts[ordinal] == 0 {
				delete(run.replacementCounts, ordinal)
			}
		}
		return nil
	}
	if !fault.HasCode(err, fault.Refused) {
		return err
	}
	current, listErr := run.runner.ListNodeStates(ctx)
	templateChanged := func(p gate.PodDeletion) bool {
		return current.ByOrdinal[p.Ordinal].TemplateRevision != states.ByOrdinal[p.Ordinal].TemplateRevision
	}
	if listErr != nil || slices.ContainsFunc(pods, templateChanged) {
		return listErr
	}
	return err
}

func outdatedTemplateError(states *workload.NodeStates, ordinal int) error {
	return fault.New(fault.TimedOut, "the pod template of %s still has the binary that has halted", states.Layout.Workload(ordinal))
}
