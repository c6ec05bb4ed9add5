package restart

import (
	"context"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file ends a restart's wait when a chain upgrade is due. The upgrade needs the network's lock, which the
// restart holds.

// censusMaxAge is how long the last snapshot of the chain stays valid while polls fail.
const censusMaxAge = 10 * time.Second

// HasRecentCensus reports whether the last snapshot of the chain (LastCensus) is recent. pollInterval is added to the
// allowed age, because the caller takes no snapshot between two polls.
func (r *Runner) HasRecentCensus(pollInterval time.Duration) bool {
	return r.LastCensus != nil && time.Since(r.LastCensus.TakenAt) < censusMaxAge+pollInterval
}

// IsUpgradeWaiting reports whether the chain is halted and an upgrade may need the lock to resume it.
func (r *Runner) IsUpgradeWaiting(ctx context.Context, blockMonitor *step.BlockMonitor) bool {
	hasSnapshot := r.HasRecentCensus(0)
	if hasSnapshot && !blockMonitor.IsHaltSuspected() {
		return false
	}
	vnet, err := r.session.Store.Get(ctx)
	if err != nil {
		return false
	}
	upgrades := rollout.FutureUpgrades(vnet)
	if hasSnapshot && !r.LastCensus.IsHalted() {
		// Ignore upgrades whose halt height the chain has not reached. Before an upgrade, a rolling restart sets that
		// height on each validator. If the restarting validator is the next proposer, the next block is late. That
		// delay can look like a halt, but the upgrade is not due yet.
		upgrades = slices.DeleteFunc(upgrades, func(entry v1alpha1.UpgradeSpec) bool { return entry.HaltHeight > r.LastCensus.Height+1 })
	}
	haltedForUpgrade := len(upgrades) > 0 && blockMonitor.IsHaltSuspected()
	return haltedForUpgrade || !hasSnapshot && r.hasAnyExitedForUpgrade(ctx, upgrades)
}

// hasAnyExitedForUpgrade reports whether a node has exited at the height of one of the upgrades, or of an upgrade that
// is not in spec.upgrades yet. A node that has exited cannot report that the chain is halted, so its exit may be the
// only evidence.
func (r *Runner) hasAnyExitedForUpgrade(ctx context.Context, upgrades []v1alpha1.UpgradeSpec) bool {
	nodeStates, err := r.session.Workload.List(ctx)
	if err != nil || guardswitch.DisabledByTest("yield-to-exited-nodes") {
		return false
	}
	return slices.ContainsFunc(slices.Collect(maps.Values(nodeStates.Pods())), func(pod *corev1.Pod) bool {
		return HasExitedForUpgrade(pod, upgrades) || r.AwaitsUpgrade(pod)
	})
}

// HasExitedForUpgrade reports whether a pod's node has exited at the height of one of the upgrades. Such an exit is not
// caused by the pod template.
func HasExitedForUpgrade(pod *corev1.Pod, upgrades []v1alpha1.UpgradeSpec) bool {
	exit := workload.LastExit(pod)
	if exit == nil || workload.IsReady(pod) {
		return false
	}
	message := nodelog.LastMessage(exit.Message, nodelog.UpgradeNeeded, nodelog.HaltReached)
	return slices.ContainsFunc(upgrades, func(entry v1alpha1.UpgradeSpec) bool {
		atPlan := message.Kind == nodelog.UpgradeNeeded && message.Upgrade == entry.Name
		atHaltHeight := message.Kind == nodelog.HaltReached && entry.HaltHeight > 0 && message.Height == entry.HaltHeight
		return atPlan || atHaltHeight
	})
}

// AwaitsUpgrade reports whether a pod's node has exited for an upgrade that has not started. The upgrade need not have
// an entry in spec.upgrades. Without an entry, the node must have exited at or above the chain's height. A node that
// exits at a lower height is replaying old blocks, and has reached a past upgrade.
func (r *Runner) AwaitsUpgrade(pod *corev1.Pod) bool {
	vnet := r.session.Network
	upgrades := rollout.FutureUpgrades(vnet)
	if exit := workload.LastExit(pod); exit != nil {
		message := nodelog.LastMessage(exit.Message, nodelog.UpgradeNeeded)
		if message.Height > 0 && message.Height >= vnet.Status.Height && network.UpgradeRecord(vnet, message.Upgrade) == nil {
			upgrades = append(upgrades, v1alpha1.UpgradeSpec{Name: message.Upgrade})
		}
	}
	return HasExitedForUpgrade(pod, upgrades)
}

// hasMissedUpgrade reports whether a restarted node has exited for an upgrade that it has never had. If the restart has changed
// its revision, that revision may merely have an outdated image, so only the condition UpgradeUnprepared decides.
func (r *Runner) hasMissedUpgrade(pod *corev1.Pod, record *v1alpha1.Transition) bool {
	exit := workload.LastExit(pod)
	return exit != nil && nodelog.LastMessage(exit.Message, nodelog.UpgradeNeeded).Height > 0 &&
		(record.FromRevision == record.ToRevision || r.upgradeUnpreparedCondition() != nil)
}

// upgradeUnpreparedCondition returns the condition UpgradeUnprepared if it is true, or nil.
func (r *Runner) upgradeUnpreparedCondition() *metav1.Condition {
	condition := meta.FindStatusCondition(r.session.Network.Status.Conditions, v1alpha1.ConditionUpgradeUnprepared)
	if condition == nil || condition.Status != metav1.ConditionTrue {
		return nil
	}
	return condition
}

// lagsBehindUpgrade reports whether a node has exited for an upgrade that has already started on the other nodes.
func (r *Runner) lagsBehindUpgrade(nodeState workload.NodeState) bool {
	return rollout.UpgradeThatOutdatesPod(r.session.Network, nodeState) != nil && HasExitedForUpgrade(nodeState.Pod, r.session.Network.Spec.Upgrades)
}

// isBelowAppliedUpgrade reports whether a node has exited because it has the binary of an upgrade that the chain has passed, but its data has not.
func (r *Runner) isBelowAppliedUpgrade(pod *corev1.Pod) bool {
	exit := workload.LastExit(pod)
	if exit == nil {
		return false
	}
	message := nodelog.LastMessage(exit.Message, nodelog.BinaryTooNew)
	return message.Kind == nodelog.BinaryTooNew && network.UpgradeRecord(r.session.Network, message.Upgrade) != nil
}

// CheckNoUpgradeMissed returns an error if the rest of the chain has applied an upgrade while a validator was
// restarting, and the validator's node has stopped at that upgrade. Only the upgrade operation can give the node the
// new binary, and that operation needs the lock.
func (r *Runner) CheckNoUpgradeMissed(ctx context.Context, snapshot *census.Census, ordinal int) error {
	history, ok := r.session.Adapter.(chain.UpgradeHistory)
	queryableNodes, validator := r.session.DataSources(snapshot), snapshot.Get(ordinal)
	// Report nothing if the restart can be rolled back. Its untested pod template may be why the node fails, so the
	// rollback comes first.
	if !ok || validator == nil || transition.CanRollBack(r.PendingTransition(ordinal)) {
		return nil
	}
	// Report nothing if no node can be queried, or if a validator of this network is still synced with the chain.
	if len(queryableNodes) == 0 || len(roster.WithoutFollowers(snapshot.SyncedNodes())) > 0 ||
		guardswitch.DisabledByTest("yield-to-upgrade") {
		return nil
	}
	vnet, err := r.session.Store.Get(ctx)
	if err != nil {
		return nil //nolint:nilerr // the next poll checks again
	}
	for _, entry := range rollout.FutureUpgrades(vnet) {
		appliedHeight, err := history.AppliedUpgrade(ctx, queryableNodes[0].Endpoint, entry.Name)
		crashing := validator.Node == nil && validator.Pod != nil && workload.IsCrashLooping(validator.Pod)
		stopped := crashing || validator.Node != nil && validator.Node.Height == appliedHeight
		appliedDuringRestart := err == nil && appliedHeight > 0 && appliedHeight >= r.PendingTransition(ordinal).Height
		if appliedDuringRestart && stopped {
			return fault.New(fault.TimedOut, "%w: the chain has applied upgrade %q at height %d, and %s lacks its binary",
				ErrInconclusive, entry.Name, appliedHeight, snapshot.DisplayName(ordinal)).
				WithAdvice("reconcile deploys the upgrade, or run: %s", remedy.Upgrade())
		}
	}
	return nil
}

// haltedForUpgradeError returns the error that ends the wait for a node that has halted for an upgrade.
//
// The upgrade operation deploys only the latest upgrade, so it cannot help a node that has halted for an earlier one.
// That node needs a resync. Its transition is stalled, because a resync takes over a key change only then.
func (r *Runner) haltedForUpgradeError(ordinal int, nodeState workload.NodeState) error {
	vnet := r.session.Network
	halted := fault.New(fault.TimedOut, "%w: %s has halted for an upgrade", ErrInconclusive, r.session.Layout.DisplayName(ordinal))
	var latestHeight int64
	for _, record := range vnet.Status.Upgrades {
		latestHeight = max(latestHeight, record.Height)
	}
	superseded := slices.DeleteFunc(slices.Clone(vnet.Spec.Upgrades), func(entry v1alpha1.UpgradeSpec) bool {
		record := network.UpgradeRecord(vnet, entry.Name)
		return record == nil || record.Height == latestHeight
	})
	if !HasExitedForUpgrade(nodeState.Pod, superseded) {
		return halted.WithAdvice("%s", r.upgradeAdvice(nodeState))
	}
	return step.NeedsUser(roster.Ordinals{ordinal},
		halted.Because("the chain has been upgraded again since").WithAdvice("%s", r.predatesUpgradeAdvice(ordinal, latestHeight)))
}

// upgradeAdvice is the next step for a node that has halted for an upgrade.
func (r *Runner) upgradeAdvice(nodeState workload.NodeState) remedy.Advice {
	if condition := r.upgradeUnpreparedCondition(); condition != nil {
		return network.AdviceFromMessage(r.session.Network, condition.Message)
	}
	if len(rollout.FutureUpgrades(r.session.Network)) == 0 && !r.lagsBehindUpgrade(nodeState) {
		return remedy.New("run: %s", remedy.UpgradeTo("IMAGE"))
	}
	return remedy.New("reconcile deploys the upgrade, or run: %s", remedy.Upgrade())
}
