package precondition

import (
	"cmp"
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file lists the checks that precede the stop or start of a chain node's pod. Each check has waivers: the purposes
// of a stop or start that skip it, each with the reason why that is safe. The reasons are documentation for the reader.
// The roster is status.roster, the recorded state of each validator. A spare node is a node that runs without a stake.
// When a key moves, the source is the node that gives it up. To fence the source is to prevent it from starting with
// that key again.

// Reasons that several waivers share.
const (
	// checkedByPlan is a special reason: the check still runs during planning, and is only not repeated right before
	// the action.
	checkedByPlan = "the plan has made this check, with the exceptions of its operation"

	// The other reasons have no special effect.
	rollbackIsBestOption      = "the previous revision is the node's best chance in any case"
	validatorHasLeftSet       = "the validator has left the consensus set, and the chain records that"
	keyAcceptedByPlan         = "the plan has accepted the key, and the transition records it"
	revisionChosenByOperation = "the operation selects the revision for the height of the halt"
	noNewPodNeeded            = "no new pod is needed"
	chainMayBeHalted          = "a halted chain may allow no census"
	chainNeedsNoSpare         = "no signature depends on the node, and a drain must not wait for it"
	evictionHasNoRecord       = "Kubernetes recreates the pod, and no run has to finish anything"
)

// Checks are the preconditions for stopping or starting one chain node.
var Checks = []Check{
	{Action: Stop, Verify: requireRecordedTransition, Waivers: Waivers{
		Upgrade:           "status.upgrades records the stop, also for a spare node",
		Move:              "the source is fenced after its transition has ended",
		SurplusPodRemoval: validatorHasLeftSet, Scaling: validatorHasLeftSet, Eviction: evictionHasNoRecord, SpareEviction: evictionHasNoRecord,
	}},
	{Action: Replace, Verify: checkFollowerIdentity, OnlyInPlan: true, Waivers: Waivers{
		Upgrade: chainMayBeHalted, Recovery: chainMayBeHalted, KeyChange: "a follower has no key to change",
	}},
	{Action: Stop, Verify: requireClaimsKept},
	{Action: Stop, Verify: requireNoDeletedClaim},
	// This check precedes checkPodCanStart, which reads the result of the inspection.
	{Action: Stop, Verify: requireDataOnVolume, Waivers: Waivers{
		Rollback: "the pod's predecessor had its data on a volume, and the validator is missing blocks",
		Resync:   checkedByPlan, SurplusPodRemoval: "the scale-down has made this check",
		Eviction: "no run is there to inspect the pod, so the eviction waits until a restart has kept the data", SpareEviction: chainNeedsNoSpare,
	}},
	{Action: Replace, Verify: checkPodCanStart, Waivers: Waivers{
		Restart: checkedByPlan, KeyChange: checkedByPlan, Resync: checkedByPlan, Upgrade: checkedByPlan, Recovery: checkedByPlan,
		Rollback: rollbackIsBestOption, SurplusPodRemoval: noNewPodNeeded, SpareEviction: chainNeedsNoSpare,
	}},
	{Action: Replace, Verify: checkRevision, OnlyInPlan: true, Waivers: Waivers{Upgrade: revisionChosenByOperation, Recovery: revisionChosenByOperation}},
	{Action: Start, Verify: checkIntendedKey, OnlyInPlan: true, Waivers: Waivers{
		Recovery: "the transition has the key of the roster",
		Scaling:  "load-keys has compared the keys with the chain",
	}},
	{Action: Start, Verify: checkKeyNotInUseElsewhere},
	{Action: Start, Verify: checkKeyMounted, Waivers: Waivers{Rollback: rollbackIsBestOption, SurplusPodRemoval: noNewPodNeeded, SpareEviction: chainNeedsNoSpare}},
	{Action: Replace, Verify: checkKeyUsable, Waivers: Waivers{
		Restart: keyAcceptedByPlan, Resync: keyAcceptedByPlan, Rollback: rollbackIsBestOption,
		KeyChange: "the key changes on purpose",
		Upgrade:   "a halted node does not sign with its current pod either", SpareEviction: chainNeedsNoSpare,
	}},
	{Action: Replace, Verify: requireDataSurvives, Waivers: dataWaivers},
}

// QuorumWaivers are the waivers of the check that the chain keeps two thirds of its voting power without the node.
// Package gate makes that check once for all nodes that restart together.
var QuorumWaivers = Waivers{
	Restart:           "the batch was chosen by the same rule, from a census that must still be current",
	Reconnect:         "the node cannot vote",
	Upgrade:           "the node has halted",
	Recovery:          "the chain is proven to be halted",
	SurplusPodRemoval: validatorHasLeftSet, Scaling: validatorHasLeftSet,
	Eviction: "plan.DrainBlocker makes this check for all open budgets together", SpareEviction: chainNeedsNoSpare,
}

// ImagePullWaivers are the waivers of the check that the images of a working node's next pod can be pulled. That check
// needs a helper pod, so package gate makes it once for all nodes that restart together.
var ImagePullWaivers = Waivers{
	Reconnect: "the node cannot vote",
	KeyChange: "the plan has made this check, and the node must not keep its previous key",
	Upgrade:   "the run has made this check before the halt, and the node has halted",
	Recovery:  "the plan has made this check, and the chain is halted",
	Move:      noNewPodNeeded, SurplusPodRemoval: noNewPodNeeded, Scaling: noNewPodNeeded,
	Eviction: "the pod's next Kubernetes node is not known before the eviction", SpareEviction: chainNeedsNoSpare,
}

// editWaivers are the waivers of the check that a working node is not restarted with an edited ConfigMap.
var editWaivers = Waivers{
	Restart:   "a roll tries the edit on one node, and restores the ConfigMap if that node fails",
	Reconnect: "the node cannot vote",
	Upgrade:   "the node has halted, and its new binary may need the edit",
	Recovery:  "the chain is halted, and the edit may be its repair",
}

// dataWaivers are the waivers of the check that the chain data survives the restart.
var dataWaivers = Waivers{
	Rollback:          "the previous revision has the data",
	Resync:            "the data is replaced",
	SurplusPodRemoval: "the scale-down removes the pod in any case",
	SpareEviction:     chainNeedsNoSpare,
}

// requireRecordedTransition returns an error unless the status has a transition for the stop, from which a later run
// can finish the restart.
func requireRecordedTransition(_ context.Context, subject Subject) error {
	if subject.transition() != nil {
		return nil
	}
	return fault.New(fault.Unexpected, "pod %s is not deleted, because no transition records its replacement",
		subject.Session.Layout.PodName(subject.Ordinal))
}

// checkFollowerIdentity returns an error if a follower has a stake, or is on another chain.
func checkFollowerIdentity(_ context.Context, subject Subject) error {
	return plan.RequireValidFollower(subject.Session.Network, subject.Plan.Census, *subject.Plan.Census.Get(subject.Ordinal))
}

// checkIntendedKey returns an error if the node's Secret has another key than the operation intends for the next pod.
func checkIntendedKey(ctx context.Context, subject Subject) error {
	s := subject.Session
	switch subject.Purpose {
	// This check runs during planning, where an error stops the upgrade of all nodes. So this case checks only for the
	// key problems that are serious enough for that. Any other key problem is found later, right before this node's pod
	// is replaced, and delays only this node.
	case Upgrade:
		if s.Layout.SharesSigner(subject.Ordinal) {
			if err := CheckNoSecondSigner(ctx, s, subject.Ordinal); err != nil {
				return err
			}
		}
		return CheckKeyForUpgrade(ctx, s, subject.Ordinal)
	case KeyChange: // the operation compares the new key with the chain
		if err := s.CheckSecretNotCached(ctx, subject.Ordinal); err != nil {
			return err
		}
		return checkNoLocalKeyCopy(ctx, s, subject.Ordinal)
	}
	return CheckAndRecordKey(ctx, s, subject.Plan.Census, *subject.Plan.Census.Get(subject.Ordinal), subject.PlannedTransition)
}

// checkKeyNotInUseElsewhere returns an error if the node's Secret has a private key with which another process might
// sign.
func checkKeyNotInUseElsewhere(ctx context.Context, subject Subject) error {
	if subject.Plan != nil && subject.Purpose != Scaling { // during planning, checkIntendedKey decides which key the operation accepts
		return nil
	}
	s, entry := subject.Session, network.RosterEntryOf(subject.Session.Network, subject.Ordinal)
	// Without a recorded key there is nothing to compare. Tests can disable this safety check by the name "restart-key".
	if entry == nil || entry.Address == "" || guardswitch.DisabledByTest("restart-key") {
		return nil
	}
	// A missing or unreadable Secret does not fail this check. docs/development/spec/unanswered-checks.md explains why.
	address, publicKeyOnly, err := ReadSecretKey(ctx, s, subject.Ordinal)
	switch hasPrivateKey := err == nil && !publicKeyOnly; {
	case fault.HasCode(err, fault.Transient):
		return err
	case !hasPrivateKey, transitionAcceptsKey(subject.transition(), address):
		return checkNoLocalKeyCopy(ctx, s, subject.Ordinal)
	case address != entry.Address && chain.Status(entry.State).IsStaked():
		return keyMismatchError(s.Layout.DisplayName(subject.Ordinal), address, entry.Address).WithAdvice("%s", restoreStakedKeyAdvice)
	}
	return CheckNoSecondSigner(ctx, s, subject.Ordinal)
}

// transitionAcceptsKey reports whether a transition has recorded the private key with this address for the next pod. If
// the transition moves the key to another ValidatorNetwork (a handover), the result is true only in the destination,
// because the source must no longer use the key.
func transitionAcceptsKey(record *v1alpha1.Transition, address string) bool {
	return record != nil && record.ToKey == address && !record.RemoteSigner && (record.Kind != v1alpha1.TransitionHandover || record.Side == plan.SideIn)
}

// checkKeyUsable returns an error if a validator's next pod would not sign with the key in its Secret.
func checkKeyUsable(ctx context.Context, subject Subject) error {
	if subject.Purpose == Eviction { // no run has loaded the keys, so the roster may not show yet which validators have a remote signer
		return checkNoKeyMismatch(ctx, subject)
	}
	return CheckAndRecordKeyFromStatus(ctx, subject.Session, subject.NodeStates, subject.Ordinal, &v1alpha1.Transition{})
}

// checkKeyMounted returns an error if the next pod would not mount the validator's key. Planning has already made this
// check, but the pod template might have changed since. The check is skipped if subject.NodeStates is nil. A caller
// omits that field when it starts a node that the same operation has stopped or moved earlier.
func checkKeyMounted(ctx context.Context, subject Subject) error {
	if subject.NodeStates == nil {
		return nil
	}
	checker := subject.Session.RestartChecker(subject.NodeStates)
	if subject.Action == Start {
		return checker.RequireFirstPodHasKey(ctx, subject.Ordinal)
	}
	if subject.Plan != nil { // checkPodCanStart includes this check during planning, unless the operation skips it
		return nil
	}
	result, err := checker.Check(ctx, diag.KeyMount, restartcheck.Restart{Ordinal: subject.Ordinal, Revision: subject.Revision})
	return cmp.Or(err, restartcheck.Refusal(result, "restarted"))
}

// checkPodCanStart checks that the next pod can start. The commands adopt and doctor report the same checks.
func checkPodCanStart(ctx context.Context, subject Subject) error {
	restart := restartcheck.Restart{Ordinal: subject.Ordinal, Revision: subject.Revision}
	if subject.Plan != nil {
		restart = subject.Plan.Restart
	} else if subject.Purpose == Eviction {
		restart = restartcheck.EvictionOf(subject.NodeStates, subject.Ordinal)
	}
	restart.KeepsSettings = editWaivers.IsRequiredFor(subject.Purpose) && hasWorkingNode(subject)
	restart.SkippedChecks = append(slices.Clone(restart.SkippedChecks), diag.ClaimDeletion) // requireNoDeletedClaim has made that check
	return subject.Session.RestartChecker(subject.NodeStates).RequireRestartable(ctx, restart)
}

// hasWorkingNode reports whether a node has anything to lose by a restart.
func hasWorkingNode(subject Subject) bool {
	vnet := subject.Session.Network
	if subject.Plan != nil && subject.Plan.Census != nil {
		if node := subject.Plan.Census.Get(subject.Ordinal); node != nil && !node.IsFollower() && !subject.Plan.Census.IsAvailable(*node) {
			return false
		}
	}
	return workload.IsReady(subject.NodeStates.ByOrdinal[subject.Ordinal].Pod) &&
		network.TransitionOf(vnet, subject.Ordinal) == nil && !census.ValidatorsWithMovedKey(vnet).Has(subject.Ordinal)
}

// requireDataSurvives returns an error if the restart would lose the chain data. Unlike checkPodCanStart, it is always
// repeated right before the deletion, because no later step could undo a loss.
func requireDataSurvives(ctx context.Context, subject Subject) error {
	result, err := CheckDataSurvives(ctx, subject)
	return cmp.Or(err, restartcheck.Refusal(result, "restarted"))
}

// CheckDataSurvives reports whether the chain data survives the replacement of a pod. The result is empty if the
// operation does not need the data.
func CheckDataSurvives(ctx context.Context, subject Subject) (diag.Finding, error) {
	if !dataWaivers.IsRequiredFor(subject.Purpose) || !transition.TraitsOf(subject.transition()).KeepsData() {
		return diag.Finding{}, nil
	}
	checker, restart := subject.Session.RestartChecker(subject.NodeStates), restartcheck.Restart{Ordinal: subject.Ordinal, Revision: subject.Revision}
	if result, err := checker.Check(ctx, diag.StartScript, restart); err != nil || result.Severity == diag.Failed {
		return result, err
	}
	return checker.Check(ctx, diag.DataDirectory, restart)
}
