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
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/imagepull"
)

// This file polls the pods and the chain until a running upgrade has something to do. First the chain nodes halt at the
// upgrade's height, then their pods are replaced, and finally each node is verified: it signs, or has synced, with the
// new binary. Until then the ValidatorNetwork's status has a transition (a record of unfinished work) for the node. A
// follower is a non-validator node, such as a sentry.

// nextAction is what an upgradeRun does next. Nodes are identified by their ordinals.
type action struct {
	units    *workload.Units
	halted   roster.Ordinals // nodes whose pods get the new binary
	early    roster.Ordinals // nodes that got the new binary below the height, and get the previous binary again
	passed   roster.Ordinals // nodes that are above the height
	release  roster.Ordinals // nodes that cannot sync until the move of their key to another signer continues
	returned bool            // a Kubernetes cluster that was unreachable responds again
	moved    bool            // the chain has moved the upgrade's height, which changes the timeout

	done     bool            // the upgrade has ended
	signing  int             // the number of validators that sign with the new binary
	unproven roster.Ordinals // nodes that are still unverified when the upgrade ends
	stuck    roster.Ordinals // unverified nodes that have the new binary, but stay at the height
	missed   []string        // for each unverified node that the upgrade requires, what the node still has to do
}

// haltGracePeriod is how long to wait for the other nodes after the first node has halted. It can be short, because the
// block at the height reaches all nodes almost simultaneously.
const haltGracePeriod = 5 * time.Second

// actionWaiter holds the state of one call of awaitNextAction.
type waiter struct {
	*deployment
	next                  action
	counted               action         // the result of the last poll that could count signatures
	withheld              map[int]string // why a halted node keeps its pod, by ordinal
	stopped               bool           // the network's nodes get no blocks
	confirmed             bool           // the chain has applied or skipped the upgrade
	first                 time.Time      // when a halted node was first seen
	stragglersSince       time.Time      // when the run began to wait only for nodes that are behind or failing
	stragglersSinceHeight int64          // the chain's height at lateNodesWaitStart

	unbonded    roster.Ordinals // nodes outside the consensus set, whose slow start is no reason to keep the lock
	effects     *gate.Effects   // the changes to make after the current poll
	haltedSince time.Time       // when the chain was first seen halted although no node was starting
	diagnosis   string          // the last diagnosis of that halt

	keyless map[types.UID]bool // the cached results of waitsForNonexistentSigner
}

// awaitNextAction polls until pods must be replaced, or the upgrade has ended.
func (run *deployment) await(ctx context.Context) (action, error) {
	wait := &waiter{deployment: run, withheld: map[int]string{}, keyless: map[types.UID]bool{}}
	waitingFor := "upgraded validators to sign"
	limit := step.Limit{Blocks: int64(3 * run.proof.Blocks), Floor: max(0, time.Until(run.deadline))}
	if !run.started {
		observed, err := Observe(ctx, run.s)
		if err != nil && !fault.Is(err, fault.Transient) {
			return action{}, err
		}
		if observed != nil {
			run.head = max(run.head, observed.Head)
		}
		waitingFor, limit = "the upgrade height", step.Limit{
			Blocks: max(0, run.record.Height-run.head) + census.Window, Floor: run.gate.Patience.ReadyTimeout,
		}
	}
	err := run.gate.Await(ctx, waitingFor, limit, run.gate.Patience.ReadyPoll,
		func(ctx context.Context, pulse *step.Pulse, effects *gate.Effects) (step.Outcome, error) {
			wait.effects = effects
			return wait.poll(ctx, pulse)
		})
	// If the wait times out while some upgraded validators sign, end the upgrade with those validators. The
	// alternative, to mark all nodes as needing a user, would loop: the next reconciliation would see that they work,
	// and wait again.
	if step.Expired(err, waitingFor) && ctx.Err() == nil && wait.othersSign() {
		wait.counted.done = true
		return wait.counted, nil
	}
	return wait.next, err
}

func (w *waiter) poll(ctx context.Context, pulse *step.Pulse) (_ step.Outcome, err error) {
	imageChanged, err := w.followEntry(ctx)
	if err != nil {
		return step.Outcome{}, err
	}
	observed, err := observeReachable(ctx, w.s)
	if err != nil {
		return step.Outcome{}, err
	}
	if observed.Units.Unobserved() {
		return step.Waiting("the StatefulSet controller"), nil
	}
	// Drop followers that belong to another chain for the rest of the run, because a later query may fail to show that.
	w.reachable = slices.DeleteFunc(w.reachable, observed.onOtherChain)
	w.effects.HeldBack, w.scope = observed.Units, observed.included(w.reachable, w.record.Image)
	returned, _ := deferred(w.record, observed.Units)
	w.next, w.unknown = action{units: observed.Units, returned: len(returned) > 0}, observed.Units.Unknown()
	w.stopped = pulse.HaltSuspected() || observed.Head == 0 || observed.Outside
	w.following = slices.DeleteFunc(slices.Clone(w.scope), func(o int) bool {
		isSynced := observed.Nodes[o].Height > w.record.Height && workload.Ready(observed.Units.Each[o].Pod) && !w.stopped
		return !isSynced || control.Disabled("upgrade-keeps-running-pods")
	})
	if !w.started {
		return w.pollBeforeStart(ctx, observed)
	}
	return w.pollAfterStart(ctx, observed, imageChanged)
}

// pollAfterStart finds more pods to replace, and otherwise checks the signatures. imageChanged is true if the user has
// changed the upgrade's image.
func (w *waiter) pollAfterStart(ctx context.Context, observed *Facts, imageChanged bool) (_ step.Outcome, err error) {
	if err := w.gate.Baselines.CompareData(ctx, observed.Units, observed.Nodes, transitions(w.s.Network)); err != nil {
		return w.failOn(err)
	}
	if laterUpgrade := observed.Planned; w.haltedForNext(observed) {
		w.head = laterUpgrade.Height
		return step.Failed(fault.New(fault.TimedOut, "the chain has halted again, for upgrade %q", laterUpgrade.Name)), nil
	}
	w.noteAddedFollowers(ctx, observed)
	laggingNodes := w.classifyNodes(ctx, observed)
	hasPodsToReplace := len(w.next.halted)+len(w.next.early) > 0
	if hasPodsToReplace || imageChanged ||
		w.next.returned || w.reverted(observed.Units) {
		return step.Done(), nil
	}
	starting := transitions(w.s.Network).Without(w.unbonded)
	if w.proof.Advances(starting) { // the next sign of progress may be minutes away
		w.deadline = time.Now().Add(w.gate.StartLimit())
	}
	isProgressing := w.starts.Progress(observed.Units, observed.Nodes, starting) || w.gate.Reconnecting()
	if extended := time.Now().Add(time.Minute); isProgressing && extended.After(w.deadline) {
		w.deadline = extended
	}
	verification, err := w.prove(ctx, observed, laggingNodes)
	return verification.WithProgress(isProgressing), err
}

// hasReachedLaterUpgrade reports whether the chain has halted for a later upgrade. This run must then end, because the
// run for that upgrade needs the network's lock.
func (w *waiter) haltedForNext(observed *Facts) bool {
	return observed.Planned.Height > w.record.Height+census.Window && (observed.Head == 0 || observed.Head >= observed.Planned.Height)
}

// pollBeforeStart waits until nodes have halted, or the chain has applied the upgrade.
func (w *waiter) pollBeforeStart(ctx context.Context, observed *Facts) (_ step.Outcome, err error) {
	w.gate.Baselines.Anchor(ctx, observed.Witness, observed.Head)
	applied, err := w.followPlan(ctx, observed)
	if err != nil || w.next.moved {
		return step.Done(), err
	}
	laggingNodes := w.classifyNodes(ctx, observed)
	switch {
	// The chain has applied the upgrade, but this network's nodes are still below the height. Do not write the new
	// image into the pod templates yet, because a node that restarts with it below the height would crash.
	case applied && observed.Outside &&
		len(w.next.halted)+len(w.next.passed) == 0 && !control.Disabled("upgrade-own-evidence"):
		w.overtaken = laggingNodes
		return step.Waiting(fault.Several(w.describe(observed, laggingNodes)) + "; the chain has applied the upgrade"), nil
	case applied:
		return step.Done(), nil
	case len(w.next.halted)+len(w.next.early) == 0:
		w.warnOfObstacles(ctx, observed)
		return w.beforeStart(ctx, observed, laggingNodes), w.pullImage(ctx, observed)
	}
	laggingNodes = slices.DeleteFunc(laggingNodes, func(o int) bool { return roster.IsFollower(o) && observed.Nodes[o].Height != w.record.Height-1 })
	w.first = cmp.Or(w.first, time.Now())
	if len(laggingNodes) > 0 && time.Since(w.first) <= haltGracePeriod {
		return step.Waiting(fault.Several(w.describe(observed, laggingNodes))), nil
	}
	err = observed.RefuseSplit(ctx, w.upgrade())
	return step.Done(), err
}

// pullImage pulls the image while the chain still runs, and spends at most half of the remaining time on that. A failed
// pull does not stop the upgrade, because the registry may recover, or a user may correct spec.upgrades.
func (w *waiter) pullImage(ctx context.Context, observed *Facts) error {
	alreadyPulled := w.pulled != nil && *w.pulled == w.record.Image
	if alreadyPulled || observed.Head == 0 || observed.Head >= w.record.Height {
		return nil
	}
	w.pulled = new(w.record.Image)
	timeLeft := Away(w.record.Height, observed.Head, chain.Interval(ctx, w.s.Adapter, observed.Witness, observed.Head))
	err := imagepull.BeforeHalt(ctx, w.s, observed.Units, w.scope, w.record.Image, timeLeft/2)
	if fault.Is(err, fault.Config) {
		w.s.Event(ctx, network.Warning, v1alpha1.ConditionUpgradeUnprepared, Describe(w.record.Name, w.record.Height)+": "+step.Line(err))
		return nil
	}
	return err
}

// joinNotes joins the notes that are not empty.
func joinNotes(notes ...string) string {
	return strings.Join(slices.DeleteFunc(notes, func(note string) bool { return note == "" }), "; ")
}

// reloadImage reads the upgrade's image from spec.upgrades again, because a user may correct the image during the run.
func (w *waiter) followEntry(ctx context.Context) (changed bool, err error) {
	vnet, err := w.s.Store.Get(ctx)
	if err != nil {
		return false, err
	}
	w.s.Network.Spec.Upgrades, w.s.Network.Annotations = vnet.Spec.Upgrades, vnet.Annotations
	entry := network.UpgradeEntry(vnet, w.record.Name)
	switch {
	case entry == nil && !w.started && w.s.Common.Resume:
		return false, fault.New(fault.Config, "upgrade %q was removed from spec.upgrades; no pod was replaced", w.record.Name)
	case entry == nil || entry.Image == w.record.Image:
		return false, nil
	// The upgrade is complete; only a rolling restart deploys another image now.
	case w.record.Applied && len(transitions(w.s.Network)) == 0:
		return false, nil
	}
	w.record.Image, w.retry = entry.Image, w.started
	// The corrected image may be the one from before the upgrade, as with --unsafe-skip-upgrades. It must then no
	// longer count as an outdated image.
	w.record.PreviousImages = slices.DeleteFunc(w.record.PreviousImages, func(image string) bool {
		return image == entry.Image || entry.Image == ""
	})
	return w.started, nil
}

// syncWithChainPlan updates the upgrade's name and height from the chain's x/upgrade plan. applied is true if the chain
// has already passed the upgrade, which is normal with Cosmovisor.
func (w *waiter) followPlan(ctx context.Context, observed *Facts) (applied bool, err error) {
	upgrade := w.upgrade()
	lagging := observed.Head < w.head && observed.Head > 0
	noResponse := observed.Head == 0 && observed.Planned.Height == 0
	if lagging || noResponse || control.Disabled("upgrade-evidence") {
		return false, nil // no node has newer information
	}
	w.head = max(w.head, observed.Head)
	isSamePlan := sameName(observed.Planned, upgrade) && (upgrade.Name != "" || observed.Planned.Height == upgrade.Height)
	if observed.Planned.Height > 0 && isSamePlan {
		w.record.Name, w.record.Height, w.next.moved = observed.Planned.Name, observed.Planned.Height, observed.Planned.Height != upgrade.Height
		if !w.next.moved {
			return false, nil
		}
		w.s.Event(ctx, network.Normal, "UpgradeMoved",
			fmt.Sprintf("the chain has moved upgrade %q from height %d to %d", upgrade.Name, upgrade.Height, observed.Planned.Height))
		if Away(observed.Planned.Height, observed.Head,
			chain.Interval(ctx, w.s.Adapter, observed.Witness, observed.Head)) > Near {
			return false, fault.New(fault.Refused, "upgrade %q %w to height %d", upgrade.Name, ErrPostponed, observed.Planned.Height)
		}
		return false, nil
	}
	appliedHeight, err := observed.AppliedAt(ctx, upgrade)
	if err != nil || appliedHeight > 0 {
		w.record.Height = cmp.Or(appliedHeight, upgrade.Height)
		return appliedHeight > 0, err
	}
	return false, Cancelled(ctx, w.s, upgrade.Name, observed.Planned)
}

// HandleCancellation returns the error for an upgrade that the chain has cancelled, or replaced with another upgrade.
// If a user has started the run, it also removes the upgrade from spec.upgrades. The entry would otherwise apply to the
// next x/upgrade plan with the same name.
func Cancelled(ctx context.Context, session *step.Session, name string, planned chain.Upgrade) error {
	currentPlan := "it has no upgrade planned"
	if planned.Height > 0 {
		currentPlan = fmt.Sprintf("it plans upgrade %q at height %d instead", planned.Name, planned.Height)
	}
	cancelled := fault.New(fault.Config, "the chain has cancelled upgrade %q: %s; no pod was replaced", name, currentPlan)
	if !session.Common.Resume && session.Store.RemoveUpgradeEntry(ctx, name) == nil {
		return cancelled.Hint("its entry was removed from spec.upgrades; for another plan, run: %s", remedy.UpgradeTo("IMAGE"))
	}
	return cancelled.Hint("%s, or it applies to the next plan with that name: %s",
		remedy.RemoveUpgrade.As("remove the entry from spec.upgrades"), edit.Network(session.Network))
}

// classifyNodes adds the pods to replace to the next action. It returns the nodes that need the new binary, but have not
// halted for it or must keep their pod.
func (w *waiter) classifyNodes(ctx context.Context, observed *Facts) (laggingNodes roster.Ordinals) {
	for _, ordinal := range w.scope {
		unit := observed.Units.Each[ordinal]
		podGone := unit.Pod == nil || unit.Pod.DeletionTimestamp != nil
		if observed.Nodes[ordinal].Height > w.record.Height {
			w.next.passed = append(w.next.passed, ordinal)
		}
		switch {
		case !unit.Asked:
		case unit.Unknown != nil,
			podGone && !w.started,
			!podGone && w.belowHeight(ctx, observed, ordinal) && !w.needsPrevious(ctx, observed, ordinal):
			laggingNodes = append(laggingNodes, ordinal)
		case podGone:
		case w.retries(ctx, observed, ordinal):
			w.next.halted = append(w.next.halted, ordinal)
		case (w.needsNewBinary(ordinal, unit) || w.needsPrevious(ctx, observed, ordinal)) && w.withhold(ctx, observed, ordinal):
			laggingNodes = append(laggingNodes, ordinal)
		case w.needsPrevious(ctx, observed, ordinal):
			w.next.early = append(w.next.early, ordinal)
		case w.needsNewBinary(ordinal, unit):
			w.next.halted = append(w.next.halted, ordinal)
		}
	}
	return laggingNodes
}

// mustKeepPod reports whether the safety checks forbid replacing a halted node's pod. It stores the reason in
// keepPodReasons.
func (w *waiter) withhold(ctx context.Context, observed *Facts, ordinal int) bool {
	delete(w.withheld, ordinal)
	err := refuseStart(ctx, w.s, ordinal)
	if last := w.refused[ordinal]; time.Since(last.at) < warnEvery && !fault.Is(last.cause, fault.Transient) {
		err = last.cause
	}
	if err == nil && w.needsNewBinary(ordinal, observed.Units.Each[ordinal]) {
		err = refuseHalted(ctx, w.s, observed.Units, ordinal, w.record.Image)
	}
	if err != nil {
		w.withheld[ordinal] = "to pass the restart checks: " + step.Quote(ctx, err)
	}
	return w.withheld[ordinal] != ""
}

// needsPreviousBinary reports whether a pod got the new binary below the height, and may get the previous binary again.
func (w *waiter) needsPrevious(ctx context.Context, observed *Facts, ordinal int) bool {
	return !w.pending(ordinal) && observed.mayDowngrade(w.record, ordinal, w.stopped) &&
		observed.early(ctx, ordinal, w.upgrade())
}

// hasYetToHalt reports whether a validator needs the new binary, and has not halted for it.
func (w *waiter) belowHeight(ctx context.Context, observed *Facts, ordinal int) bool {
	unit := observed.Units.Each[ordinal]
	return w.needsNewBinary(ordinal, unit) && !w.awaitsProof(ordinal, unit) && !observed.halted(ctx, ordinal, w.upgrade())
}

// shouldReplaceAgain reports whether an upgraded pod that cannot sign is replaced once more. That happens only when a
// user has repeated the command, and so may have fixed the cause. Without a new pod, the kubelet would back off for
// minutes, and the node would never reload its key.
func (w *waiter) retries(ctx context.Context, observed *Facts, ordinal int) bool {
	unit := observed.Units.Each[ordinal]
	upgraded := w.retry && w.pending(ordinal) && w.onTarget(unit)
	fails := upgraded && (workload.CrashLooping(unit.Pod) || w.lacksRestoredKey(ctx, observed, ordinal))
	return fails && !observed.early(ctx, ordinal, w.upgrade())
}

// lacksRestoredKey reports whether a node has started without its validator's consensus key, and a user has since put
// that key back into the Secret.
func (w *waiter) lacksRestoredKey(ctx context.Context, observed *Facts, ordinal int) bool {
	member := network.Entry(w.s.Network, ordinal)
	if member == nil || member.RemoteSigner || !chain.Status(member.State).Staked() {
		return false
	}
	node, responds := observed.Nodes[ordinal]
	if responds && node.Runs(member.Address) {
		return false
	}
	if !responds && gate.KeyReport(ctx, w.s, observed.Units.Each[ordinal].Pod) != gate.NoKey {
		return false
	}
	address, remote, err := admission.SecretKey(ctx, w.s, ordinal)
	return err == nil && !remote && address == member.Address
}

// describeLaggingNodes returns one phrase for each node, such as "validator-2 to stop at height 100".
func (w *waiter) describe(observed *Facts, laggingNodes roster.Ordinals) (phrases []string) {
	for _, o := range laggingNodes {
		phrase := fmt.Sprintf("to stop at height %d", w.record.Height)
		if _, responds := observed.Nodes[o]; !responds {
			phrase += " (its node does not respond)"
		}
		phrase = cmp.Or(w.withheld[o], phrase)
		if unit := observed.Units.Each[o]; unit.Unknown != nil {
			phrase = "to be upgraded, but " + unit.Lacks
		}
		phrases = append(phrases, observed.Units.Order.Title(o)+" "+phrase)
	}
	return phrases
}

// outcomeWithoutHaltedNodes returns the outcome of a poll in which no halted node has a pod to replace.
func (w *waiter) beforeStart(ctx context.Context, observed *Facts, laggingNodes roster.Ordinals) step.Outcome {
	if len(roster.WithoutFollowers(laggingNodes)) > 0 {
		return step.Waiting(fault.Several(w.describe(observed, laggingNodes)))
	}
	for _, o := range roster.WithoutFollowers(w.scope) {
		if unit := observed.Units.Each[o]; unit.Pod != nil && !unit.MaySwitch() && observed.halted(ctx, o, w.upgrade()) {
			return step.Failed(fault.New(fault.Config, "the chain has halted for upgrade %q, but %w", w.record.Name,
				nothingStaged(observed.Units, o)).
				Hint("run: %s", remedy.UpgradeTo("IMAGE")))
		}
	}
	return step.Waitingf("the validators to pass height %d by themselves%s", w.record.Height, hiddenCosmovisor(w.s, observed.Units))
}

// hasRevertedTemplate reports whether another client has reverted a pod template, so that a recreated pod would get the
// previous binary. It is true only if this run can correct the template.
func (w *waiter) reverted(units *workload.Units) bool {
	return !control.Disabled("upgrade-reverted") && slices.ContainsFunc(w.scope, func(o int) bool {
		unit := units.Each[o]
		// A GitOps tool that reverts each write usually does so while the deleted pods are terminating.
		podGone := unit.Pod == nil || unit.Pod.DeletionTimestamp != nil
		awaitsPod := w.pending(o) && unit.Asked && podGone
		upgraded := awaitsPod || unit.Pod != nil && !w.needsNewBinary(o, unit)
		return upgraded && canFixTemplate(w.s.Network, w.record, unit) && rollout.NextPredates(w.s.Network, unit) != nil
	})
}
