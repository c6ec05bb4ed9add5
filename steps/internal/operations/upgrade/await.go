package upgrade

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/imagepull"
)

// This file polls the pods and the chain until a running upgrade has something to do. First the chain nodes halt at the
// upgrade's height, then their pods are replaced, and finally each node is verified: it signs, or has synced, with the
// new binary. Until a node is verified, the ValidatorNetwork's status has a transition for the node.

// nextAction is what an upgradeRun does next.
type nextAction struct {
	nodeStates            *workload.NodeStates
	haltedNodes           roster.Ordinals // nodes that have halted, and whose pods are replaced to get the new binary
	prematureNodes        roster.Ordinals // nodes that got the new binary below the height, and get the previous binary again
	nodesAboveHeight      roster.Ordinals // nodes that are above the height
	nodesAwaitingHandover roster.Ordinals // nodes that cannot sync until the move of their key to another signer (a handover) is resumed
	clusterReturned       bool            // a Kubernetes cluster that was unreachable responds again
	heightMoved           bool            // the chain has moved the upgrade's height, which changes the timeout

	done              bool            // the upgrade has ended
	signingCount      int             // the number of validators that sign with the new binary
	unverifiedNodes   roster.Ordinals // nodes that are still unverified when the upgrade ends
	stuckNodes        roster.Ordinals // unverified nodes that have the new binary, but stay at the height
	unmetRequirements []string        // for each unverified node that the upgrade requires, what the node still has to do
}

// haltGracePeriod is how long to wait for the other nodes after the first node has halted. It can be short, because the
// block at the height reaches all nodes almost simultaneously.
const haltGracePeriod = 5 * time.Second

// actionWaiter holds the state of one call of awaitNextAction.
type actionWaiter struct {
	*upgradeRun
	next                nextAction
	lastSignatureCheck  nextAction // the value of next after the last poll that could count signatures
	getsNoBlocks        bool       // the chain seems halted, or none of the network's nodes follows it
	outcomeConfirmed    bool       // the chain has applied or skipped the upgrade
	firstHaltSeenAt     time.Time  // when a halted node was first seen
	lateNodesWaitStart  time.Time  // when the run began to wait only for nodes that are behind or failing
	lateNodesWaitHeight int64      // the chain's height at lateNodesWaitStart

	unbondedNodes roster.Ordinals  // nodes outside the consensus set; their slow start does not extend the deadline
	podActions    *gate.PodActions // the changes to make after the current poll
	haltedSince   time.Time        // when the chain was first seen halted although no node was starting
	diagnosis     string           // the last diagnosis of the halt that began at haltedSince

	keylessPods map[types.UID]bool // the cached results of waitsForNonexistentSigner
}

// awaitNextAction polls until pods must be replaced, or the upgrade has ended.
func (run *upgradeRun) awaitNextAction(ctx context.Context) (nextAction, error) {
	run.keptPods = map[int]error{}
	wait := &actionWaiter{upgradeRun: run, keylessPods: map[types.UID]bool{}}
	waitingFor := "upgraded validators to sign"
	limit := step.WaitLimit{Blocks: int64(3 * run.verifier.RequiredBlocks), MinDuration: max(0, time.Until(run.deadline))}
	if !run.started {
		observed, err := Observe(ctx, run.session)
		if err != nil && !fault.HasCode(err, fault.Transient) {
			return nextAction{}, err
		}
		if observed != nil {
			run.highestBlock = max(run.highestBlock, observed.Head)
		}
		waitingFor, limit = "the upgrade height", step.WaitLimit{
			Blocks: max(0, run.record.Height-run.highestBlock) + census.CommitWindow, MinDuration: run.runner.Timeouts.ReadyTimeout,
		}
	}
	err := run.runner.WaitWithActions(ctx, waitingFor, limit, run.runner.Timeouts.ReadyPoll,
		func(ctx context.Context, monitor *step.BlockMonitor, effects *gate.PodActions) (step.PollResult, error) {
			wait.podActions = effects
			return wait.poll(ctx, monitor)
		})
	// If the wait times out while some upgraded validators sign, end the upgrade with those validators. A failure would
	// cause a loop. It would mark all nodes as needing a user. The next periodic reconciliation would see that the
	// nodes work, and would start another run, whose wait would time out in the same way.
	if step.IsWaitTimeout(err, waitingFor) && ctx.Err() == nil && wait.areUpgradedValidatorsSigning() {
		wait.lastSignatureCheck.done = true
		return wait.lastSignatureCheck, nil
	}
	return wait.next, err
}

func (w *actionWaiter) poll(ctx context.Context, monitor *step.BlockMonitor) (_ step.PollResult, err error) {
	imageChanged, err := w.reloadImage(ctx)
	if err != nil {
		return step.PollResult{}, err
	}
	observed, err := observeAndCheckHandler(ctx, w.session)
	if err != nil {
		return step.PollResult{}, err
	}
	if observed.NodeStates.HasUnobservedChange() {
		return step.Waiting("the StatefulSet controller"), nil
	}
	// Drop a follower for the rest of the run if it reports another chain. Only a response reveals the wrong chain, so
	// a later poll that gets no response would take the follower for a node to upgrade.
	w.candidateNodes = slices.DeleteFunc(w.candidateNodes, observed.isOnOtherChain)
	w.podActions.StartDelayedPodsOf, w.targetNodes = observed.NodeStates, observed.includedNodes(w.candidateNodes, w.record.Image)
	reachableAgain, _ := splitDeferredNodes(w.record, observed.NodeStates)
	w.next = nextAction{nodeStates: observed.NodeStates, clusterReturned: len(reachableAgain) > 0}
	w.unreachableClusterNodes = observed.NodeStates.UnreadableNodes()
	w.getsNoBlocks = monitor.IsHaltSuspected() || observed.Head == 0 || observed.FromExternalNode
	// Remember which nodes already work above the height, so that their pods are not replaced again.
	w.syncedNodes = slices.DeleteFunc(slices.Clone(w.targetNodes), func(o int) bool {
		isSynced := observed.Nodes[o].Height > w.record.Height && workload.IsReady(observed.NodeStates.ByOrdinal[o].Pod) && !w.getsNoBlocks
		return !isSynced || guardswitch.DisabledByTest("upgrade-keeps-running-pods")
	})
	if !w.started {
		return w.pollBeforeStart(ctx, observed)
	}
	return w.pollAfterStart(ctx, observed, imageChanged)
}

// pollAfterStart polls an upgrade that is already recorded in status.upgrades. It finds more pods to replace, and
// otherwise checks the signatures. imageChanged is true if the user has changed the upgrade's image.
func (w *actionWaiter) pollAfterStart(ctx context.Context, observed *Observation, imageChanged bool) (_ step.PollResult, err error) {
	if err := w.runner.Baselines.CheckDataSurvived(ctx, observed.NodeStates, observed.Nodes, nodesBeingUpgraded(w.session.Network)); err != nil {
		return w.failIfPermanent(err)
	}
	if laterUpgrade := observed.Planned; w.hasReachedLaterUpgrade(observed) {
		w.highestBlock = laterUpgrade.Height
		return step.Failed(fault.New(fault.TimedOut, "the chain has halted again, for upgrade %q", laterUpgrade.Name)), nil
	}
	w.recordAddedFollowers(ctx, observed)
	laggingNodes := w.classifyNodes(ctx, observed)
	hasPodsToReplace := len(w.next.haltedNodes)+len(w.next.prematureNodes) > 0
	if hasPodsToReplace || imageChanged ||
		w.next.clusterReturned || w.hasRevertedTemplate(observed.NodeStates) {
		return step.Done(), nil
	}
	starting := nodesBeingUpgraded(w.session.Network).Without(w.unbondedNodes)
	if w.verifier.IsStartProgressing(starting) { // the next sign of progress may be minutes away
		w.deadline = time.Now().Add(w.runner.StartTimeout())
	}
	isProgressing := w.startTracker.ObserveProgress(observed.NodeStates, observed.Nodes, starting) || w.runner.IsReconnecting()
	if extended := time.Now().Add(time.Minute); isProgressing && extended.After(w.deadline) {
		w.deadline = extended
	}
	verification, err := w.verifyUpgradedNodes(ctx, observed, laggingNodes)
	return verification.WithProgress(isProgressing), err
}

// hasReachedLaterUpgrade reports whether the chain has halted for a later upgrade. This run must then end, because the
// run for that upgrade needs the network's lock.
func (w *actionWaiter) hasReachedLaterUpgrade(observed *Observation) bool {
	return observed.Planned.Height > w.record.Height+census.CommitWindow && (observed.Head == 0 || observed.Head >= observed.Planned.Height)
}

// pollBeforeStart polls an upgrade that is not recorded in status.upgrades yet. The wait ends when nodes have halted,
// or the chain has applied the upgrade.
func (w *actionWaiter) pollBeforeStart(ctx context.Context, observed *Observation) (_ step.PollResult, err error) {
	w.runner.Baselines.RecordReferenceBlock(ctx, observed.HeadEndpoint, observed.Head)
	applied, err := w.syncWithChainPlan(ctx, observed)
	if err != nil || w.next.heightMoved {
		return step.Done(), err
	}
	laggingNodes := w.classifyNodes(ctx, observed)
	switch {
	// The chain has applied the upgrade, but this network's nodes are still below the height. Do not write the new
	// image into the pod templates yet, because a node that restarts with it below the height would crash.
	case applied && observed.FromExternalNode &&
		len(w.next.haltedNodes)+len(w.next.nodesAboveHeight) == 0 && !guardswitch.DisabledByTest("upgrade-own-evidence"):
		w.nodesBehindAppliedUpgrade = laggingNodes
		return step.Waiting(fault.JoinClauses(w.describeLaggingNodes(ctx, observed, laggingNodes)) + "; the chain has applied the upgrade"), nil
	case applied:
		return step.Done(), nil
	case len(w.next.haltedNodes)+len(w.next.prematureNodes) == 0:
		w.warnOfObstacles(ctx, observed)
		return w.outcomeWithoutHaltedNodes(ctx, observed, laggingNodes), w.pullImage(ctx, observed)
	}
	// Some nodes have halted. Wait briefly for the other validators, and for followers that are one block below the height.
	laggingNodes = slices.DeleteFunc(laggingNodes, func(o int) bool { return roster.IsFollower(o) && observed.Nodes[o].Height != w.record.Height-1 })
	w.firstHaltSeenAt = cmp.Or(w.firstHaltSeenAt, time.Now())
	if len(laggingNodes) > 0 && time.Since(w.firstHaltSeenAt) <= haltGracePeriod {
		return step.Waiting(fault.JoinClauses(w.describeLaggingNodes(ctx, observed, laggingNodes))), nil
	}
	err = observed.CheckEnoughPowerHalted(ctx, w.upgrade())
	return step.Done(), err
}

// pullImage pulls the image while the chain still runs, and spends at most half of the remaining time on that. A failed
// pull does not stop the upgrade, because the registry may recover, or a user may correct spec.upgrades.
func (w *actionWaiter) pullImage(ctx context.Context, observed *Observation) error {
	alreadyPulled := w.pulledImage != nil && *w.pulledImage == w.record.Image
	if alreadyPulled || observed.Head == 0 || observed.Head >= w.record.Height {
		return nil
	}
	w.pulledImage = new(w.record.Image)
	timeLeft := plan.TimeUntilHeight(w.record.Height, observed.Head, chain.QueryBlockInterval(ctx, w.session.Adapter, observed.HeadEndpoint, observed.Head))
	err := imagepull.PullForHaltedRestart(ctx, w.session, observed.NodeStates, w.targetNodes, w.record.Image, timeLeft/2)
	if fault.HasCode(err, fault.Config) {
		w.session.RecordEvent(ctx, network.EventWarning, v1alpha1.ConditionUpgradeUnprepared, Describe(w.record.Name, w.record.Height)+": "+step.ErrorLine(err))
		return nil
	}
	return err
}

// joinNotes joins the notes that are not empty.
func joinNotes(notes ...string) string {
	return strings.Join(slices.DeleteFunc(notes, func(note string) bool { return note == "" }), "; ")
}

// reloadImage reads the upgrade's image from spec.upgrades again, because a user may correct the image during the run.
// changed is true only if the upgrade has already started with another image.
func (w *actionWaiter) reloadImage(ctx context.Context) (changed bool, err error) {
	vnet, err := w.session.Store.Get(ctx)
	if err != nil {
		return false, err
	}
	w.session.Network.Spec.Upgrades, w.session.Network.Annotations = vnet.Spec.Upgrades, vnet.Annotations
	entry := network.UpgradeEntry(vnet, w.record.Name)
	switch {
	case entry == nil && !w.started && w.session.Common.Resume:
		return false, fault.New(fault.Config, "upgrade %q was removed from spec.upgrades; no pod was replaced", w.record.Name)
	case entry == nil || entry.Image == w.record.Image:
		return false, nil
	// The upgrade is complete; only a rolling restart deploys another image now.
	case w.record.Applied && len(nodesBeingUpgraded(w.session.Network)) == 0:
		return false, nil
	}
	w.record.Image, w.retryRequested = entry.Image, w.started
	// The user may have gone back to the image from before the upgrade, in order to skip the upgrade with
	// --unsafe-skip-upgrades. Remove that image from PreviousImages, which lists the images that pods must no longer
	// run.
	w.record.PreviousImages = slices.DeleteFunc(w.record.PreviousImages, func(image string) bool {
		return image == entry.Image || entry.Image == ""
	})
	return w.started, nil
}

// syncWithChainPlan updates the upgrade's name and height from the chain's x/upgrade plan. applied is true if the chain
// has already passed the upgrade, which is normal with Cosmovisor.
func (w *actionWaiter) syncWithChainPlan(ctx context.Context, observed *Observation) (applied bool, err error) {
	upgrade := w.upgrade()
	lagging := observed.Head < w.highestBlock && observed.Head > 0
	noResponse := observed.Head == 0 && observed.Planned.Height == 0
	if lagging || noResponse || guardswitch.DisabledByTest("upgrade-evidence") {
		return false, nil // a missing or lagging node is no evidence that the plan has changed
	}
	previousHead := w.highestBlock
	w.highestBlock = max(w.highestBlock, observed.knownHeight())
	isSamePlan := matchesName(observed.Planned, upgrade) && (upgrade.Name != "" || observed.Planned.Height == upgrade.Height)
	if observed.Planned.Height > 0 && isSamePlan {
		w.record.Name, w.record.Height, w.next.heightMoved = observed.Planned.Name, observed.Planned.Height, observed.Planned.Height != upgrade.Height
		if !w.next.heightMoved {
			return false, nil
		}
		w.session.RecordEvent(ctx, network.EventNormal, v1alpha1.EventUpgradeMoved,
			fmt.Sprintf("the chain has moved upgrade %q from height %d to %d", upgrade.Name, upgrade.Height, observed.Planned.Height))
		if plan.TimeUntilHeight(observed.Planned.Height, observed.Head,
			chain.QueryBlockInterval(ctx, w.session.Adapter, observed.HeadEndpoint, observed.Head)) > plan.ImminentWithin {
			return false, fault.New(fault.Refused, "upgrade %q %w to height %d", upgrade.Name, ErrPostponed, observed.Planned.Height)
		}
		return false, nil
	}
	appliedHeight, err := observed.AppliedAt(ctx, upgrade)
	if err != nil || appliedHeight > 0 {
		w.record.Height = cmp.Or(appliedHeight, upgrade.Height)
		return appliedHeight > 0, err
	}
	if !observed.showsCancellation(previousHead) {
		return false, nil
	}
	return false, HandleCancellation(ctx, w.session, upgrade.Name, observed.Planned)
}

// HandleCancellation returns the error for an upgrade that the chain has cancelled, or replaced with another upgrade.
// If a user has started the run, it also removes the upgrade from spec.upgrades. The entry would otherwise apply to the
// next x/upgrade plan with the same name.
func HandleCancellation(ctx context.Context, session *step.Session, name string, planned chain.Upgrade) error {
	currentPlan := "it has no upgrade planned"
	if planned.Height > 0 {
		currentPlan = fmt.Sprintf("it plans upgrade %q at height %d instead", planned.Name, planned.Height)
	}
	cancelled := fault.New(fault.Config, "the chain has cancelled upgrade %q: %s; no pod was replaced", name, currentPlan)
	if !session.Common.Resume && session.Store.RemoveUpgradeEntry(ctx, name) == nil {
		return cancelled.WithAdvice("its entry was removed from spec.upgrades; for another plan, run: %s", remedy.UpgradeTo("IMAGE"))
	}
	return cancelled.WithAdvice("%s, or it applies to the next plan with that name: %s",
		remedy.RemoveUpgrade.WithText("remove the entry from spec.upgrades"), edit.Network(session.Network))
}

// classifyNodes adds the pods to replace to the next action. It returns the nodes that need the new binary, but have not
// halted for it or must keep their pod.
func (w *actionWaiter) classifyNodes(ctx context.Context, observed *Observation) (laggingNodes roster.Ordinals) {
	for _, ordinal := range w.targetNodes {
		state := observed.NodeStates.ByOrdinal[ordinal]
		podGone := state.Pod == nil || state.Pod.DeletionTimestamp != nil
		if observed.Nodes[ordinal].Height > w.record.Height {
			w.next.nodesAboveHeight = append(w.next.nodesAboveHeight, ordinal)
		}
		switch {
		case !state.ExpectsPod:
		case state.ClusterErr != nil,
			podGone && !w.started,
			!podGone && w.hasYetToHalt(ctx, observed, ordinal) && !w.needsPreviousBinary(ctx, observed, ordinal):
			laggingNodes = append(laggingNodes, ordinal)
		case podGone: // the pod is already being recreated
		case w.shouldReplaceAgain(ctx, observed, ordinal):
			w.next.haltedNodes = append(w.next.haltedNodes, ordinal)
		case (w.needsNewBinary(ordinal, state) || w.needsPreviousBinary(ctx, observed, ordinal)) && w.mustKeepPod(ctx, observed, ordinal):
			laggingNodes = append(laggingNodes, ordinal)
		case w.needsPreviousBinary(ctx, observed, ordinal):
			w.next.prematureNodes = append(w.next.prematureNodes, ordinal)
		case w.needsNewBinary(ordinal, state):
			w.next.haltedNodes = append(w.next.haltedNodes, ordinal)
		}
	}
	return laggingNodes
}

// mustKeepPod reports whether the safety checks forbid replacing a halted node's pod. It stores the refusal in keptPods.
func (w *actionWaiter) mustKeepPod(ctx context.Context, observed *Observation, ordinal int) bool {
	delete(w.keptPods, ordinal)
	err := checkStartAllowed(ctx, w.session, ordinal)
	if last := w.lastRefusals[ordinal]; time.Since(last.at) < obstacleCheckInterval && !fault.HasCode(last.cause, fault.Transient) {
		err = last.cause
	}
	if err == nil && w.needsNewBinary(ordinal, observed.NodeStates.ByOrdinal[ordinal]) {
		err = checkHaltedPodReplaceable(ctx, w.session, observed.NodeStates, ordinal, w.record.Image)
	}
	if err != nil {
		w.keptPods[ordinal] = err
	}
	return err != nil
}

// needsPreviousBinary reports whether a node has failed because it got the new binary below the height, and its pod can
// safely get the previous binary again.
func (w *actionWaiter) needsPreviousBinary(ctx context.Context, observed *Observation, ordinal int) bool {
	return !w.hasUpgradeTransition(ordinal) && observed.canDowngradeSafely(w.record, ordinal, w.getsNoBlocks) &&
		observed.hasBinaryTooEarly(ctx, ordinal, w.upgrade())
}

// hasYetToHalt reports whether a node needs the new binary, and has not halted for it.
func (w *actionWaiter) hasYetToHalt(ctx context.Context, observed *Observation, ordinal int) bool {
	state := observed.NodeStates.ByOrdinal[ordinal]
	return w.needsNewBinary(ordinal, state) && !w.awaitsVerification(ordinal, state) && !observed.hasHaltedFor(ctx, ordinal, w.upgrade())
}

// shouldReplaceAgain reports whether an upgraded pod that cannot sign is replaced once more. That happens only when a
// user has repeated the command or corrected the image, and so may have fixed the cause. The fix needs a new pod to
// take effect: the kubelet waits for minutes before it restarts a crashing container, and a running node never reloads
// its key.
func (w *actionWaiter) shouldReplaceAgain(ctx context.Context, observed *Observation, ordinal int) bool {
	state := observed.NodeStates.ByOrdinal[ordinal]
	upgraded := w.retryRequested && w.hasUpgradeTransition(ordinal) && w.hasTargetTemplate(state)
	fails := upgraded && (workload.IsCrashLooping(state.Pod) || w.lacksRestoredKey(ctx, observed, ordinal))
	return fails && !observed.hasBinaryTooEarly(ctx, ordinal, w.upgrade())
}

// lacksRestoredKey reports whether a node has started without its validator's consensus key, and a user has since put
// that key back into the Secret.
func (w *actionWaiter) lacksRestoredKey(ctx context.Context, observed *Observation, ordinal int) bool {
	member := network.RosterEntryOf(w.session.Network, ordinal)
	if member == nil || member.RemoteSigner || !chain.Status(member.State).IsStaked() {
		return false
	}
	node, responds := observed.Nodes[ordinal]
	if responds && node.MightUseKey(member.Address) {
		return false
	}
	if !responds && gate.ReadKeyState(ctx, w.session, observed.NodeStates.ByOrdinal[ordinal].Pod) != gate.KeyNotLoaded {
		return false
	}
	address, remote, err := precondition.ReadSecretKey(ctx, w.session, ordinal)
	return err == nil && !remote && address == member.Address
}

// describeLaggingNodes returns one phrase for each node, such as "validator-2 to stop at height 100".
func (w *actionWaiter) describeLaggingNodes(ctx context.Context, observed *Observation, laggingNodes roster.Ordinals) (phrases []string) {
	for _, o := range laggingNodes {
		phrase := fmt.Sprintf("to stop at height %d", w.record.Height)
		if _, responds := observed.Nodes[o]; !responds {
			phrase += " (its node does not respond)"
		}
		if refusal := w.keptPods[o]; refusal != nil {
			phrase = "to pass the restart checks: " + step.QuoteError(ctx, refusal)
		}
		if state := observed.NodeStates.ByOrdinal[o]; state.ClusterErr != nil {
			phrase = "to be upgraded, but " + state.NoPodReason
		}
		phrases = append(phrases, observed.NodeStates.Layout.DisplayName(o)+" "+phrase)
	}
	return phrases
}

// outcomeWithoutHaltedNodes returns the outcome of a poll in which no halted node has a pod to replace.
func (w *actionWaiter) outcomeWithoutHaltedNodes(ctx context.Context, observed *Observation, laggingNodes roster.Ordinals) step.PollResult {
	if len(roster.WithoutFollowers(laggingNodes)) > 0 {
		return step.Waiting(fault.JoinClauses(w.describeLaggingNodes(ctx, observed, laggingNodes)))
	}
	for _, o := range roster.WithoutFollowers(w.targetNodes) {
		if state := observed.NodeStates.ByOrdinal[o]; state.Pod != nil && !state.MightRunCosmovisor() && observed.hasHaltedFor(ctx, o, w.upgrade()) {
			return step.Failed(fault.New(fault.Config, "the chain has halted for upgrade %q, but %w", w.record.Name,
				outdatedTemplateError(observed.NodeStates, o)).
				WithAdvice("run: %s", remedy.UpgradeTo("IMAGE")))
		}
	}
	return step.Waitingf("the validators to pass height %d by themselves%s", w.record.Height, possibleCosmovisorNote(w.session, observed.NodeStates))
}

// hasRevertedTemplate reports whether another client has reverted a pod template, so that a recreated pod would get the
// previous binary. It is true only if this run can correct the template.
func (w *actionWaiter) hasRevertedTemplate(states *workload.NodeStates) bool {
	return !guardswitch.DisabledByTest("upgrade-reverted") && slices.ContainsFunc(w.targetNodes, func(o int) bool {
		state := states.ByOrdinal[o]
		// A GitOps tool that reverts each write usually does so while the deleted pods are terminating.
		podGone := state.Pod == nil || state.Pod.DeletionTimestamp != nil
		awaitsPod := w.hasUpgradeTransition(o) && state.ExpectsPod && podGone
		upgraded := awaitsPod || state.Pod != nil && !w.needsNewBinary(o, state)
		return upgraded && canFixTemplate(w.session.Network, w.record, state) && rollout.UpgradeThatOutdatesNextPod(w.session.Network, state) != nil
	})
}
