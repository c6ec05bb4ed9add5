package admission

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file lists the checks that precede the stop or start of a chain node's pod. Each check names the purposes that
// may skip it (its waivers), with the reason why that is safe. A transition is the status record of a pod restart in
// progress, and a census is a snapshot of the pods and the chain.

// Reasons that several waivers share.
const (
	// checkedByPlan is a special reason: the check still runs during planning, and is only not repeated right before
	// the action.
	planned     = "the plan has made this check, with the exceptions of its operation"
	bestChance  = "the previous revision is the node's best chance in any case"
	noStake     = "the validator has left the consensus set, and the chain records that"
	accepted    = "the plan has accepted the key, and the transition records it"
	ownRevision = "the operation selects the revision for the height of the halt"
	noSuccessor = "no new pod is needed"
	noCensus    = "a halted chain may allow no census"
)

// Checks are the preconditions for stopping or starting one chain node.
var Checks = []Check{
	{Of: Stop, Refuse: refuseUnrecorded, Waivers: Waivers{
		Upgrade: "status.upgrades records the stop, also for a spare node",
		Move:    "the source is fenced after its transition has ended",
		Surplus: noStake, Scaling: noStake,
	}},
	{Of: Replace, Refuse: refuseMisfit, OnlyInPlan: true, Waivers: Waivers{
		Upgrade: noCensus, Recovery: noCensus, KeyChange: "a follower has no key to change",
	}},
	{Of: Replace, Refuse: refuseUnstartable, Waivers: Waivers{
		Restart: planned, KeyChange: planned, Resync: planned, Upgrade: planned, Recovery: planned, Rollback: bestChance,
		Surplus: noSuccessor,
	}},
	{Of: Replace, Refuse: refuseRevision, OnlyInPlan: true, Waivers: Waivers{Upgrade: ownRevision, Recovery: ownRevision}},
	{Of: Start, Refuse: refuseIntendedKey, OnlyInPlan: true, Waivers: Waivers{
		Recovery: "the transition has the key of the roster",
		Scaling:  "load-keys has compared the keys with the chain",
	}},
	{Of: Start, Refuse: refuseForeignKey},
	{Of: Start, Refuse: refuseUnmountedKey, Waivers: Waivers{Rollback: bestChance, Surplus: noSuccessor}},
	{Of: Replace, Refuse: refuseUnusableKey, Waivers: Waivers{
		Restart: accepted, Resync: accepted, Rollback: bestChance,
		KeyChange: "the key changes on purpose",
		Upgrade:   "a halted node does not sign with its current pod either",
	}},
	{Of: Replace, Refuse: refuseDataLoss, Waivers: dataWaivers},
}

// QuorumWaivers are the waivers of the check that the chain keeps two thirds of its voting power without the node.
// Package gate makes that check once for all nodes that restart together.
var Quorum = Waivers{
	Restart:  "the batch was chosen by the same rule, from a census that must still be current",
	Redial:   "the node cannot vote",
	Upgrade:  "the node has halted",
	Recovery: "the chain is proven to be halted",
	Surplus:  noStake, Scaling: noStake,
}

// ImagePullWaivers are the waivers of the check that the images of a working node's next pod can be pulled. That check
// needs a helper pod, so package gate makes it once for all nodes that restart together.
var Images = Waivers{
	Redial:    "the node cannot vote",
	KeyChange: "the plan has made this check, and the node must not keep its previous key",
	Upgrade:   "the run has made this check before the halt, and the node has halted",
	Recovery:  "the plan has made this check, and the chain is halted",
	Move:      noSuccessor, Surplus: noSuccessor, Scaling: noSuccessor,
}

var dataWaivers = Waivers{
	Rollback: "the previous revision has the data",
	Resync:   "the data is replaced",
	Surplus:  "the scale-down removes the pod in any case",
}

// requireRecordedTransition returns an error unless the status has a transition for the stop, from which a later run
// can finish the restart.
func refuseUnrecorded(_ context.Context, subject Subject) error {
	if subject.transition() != nil {
		return nil
	}
	return fault.New(fault.Unexpected, "pod %s is not deleted, because no transition records its replacement",
		subject.Session.Order.Pod(subject.Ordinal))
}

// checkFollowerIdentity returns an error if a follower (a non-validator node) has a stake, or is on another chain.
func refuseMisfit(_ context.Context, subject Subject) error {
	return plan.RefuseMisfit(subject.Session.Network, subject.Plan.Census, *subject.Plan.Census.Get(subject.Ordinal))
}

// checkIntendedKey returns an error if the node's Secret has another key than the operation intends for the next pod.
func refuseIntendedKey(ctx context.Context, subject Subject) error {
	s := subject.Session
	switch subject.Purpose {
	// During an upgrade, only the checks below stop the run. Any other key problem only keeps this node's pod from
	// being replaced, and must not delay the other nodes.
	case Upgrade:
		if s.Order.SharesSigner(subject.Ordinal) {
			if err := RefuseSecondSigner(ctx, s, subject.Ordinal); err != nil {
				return err
			}
		}
		return RefuseUpgradeKey(ctx, s, subject.Ordinal)
	case KeyChange: // the operation compares the new key with the chain
		if err := s.RefuseStaleKey(ctx, subject.Ordinal); err != nil {
			return err
		}
		return refuseOwnKey(ctx, s, subject.Ordinal)
	}
	return IntendKey(ctx, s, subject.Plan.Census, *subject.Plan.Census.Get(subject.Ordinal), subject.Intended)
}

// checkKeyNotInUseElsewhere returns an error if the node's Secret has a private key with which another process may
// sign.
func refuseForeignKey(ctx context.Context, subject Subject) error {
	if subject.Plan != nil && subject.Purpose != Scaling { // during planning, checkIntendedKey decides which key the operation accepts
		return nil
	}
	s, entry := subject.Session, network.Entry(subject.Session.Network, subject.Ordinal)
	if entry == nil || entry.Address == "" || control.Disabled("restart-key") {
		return nil
	}
	// A missing or unreadable Secret does not fail this check. docs/development/spec/unanswered-checks.md explains why.
	address, remote, err := SecretKey(ctx, s, subject.Ordinal)
	switch hasPrivateKey := err == nil && !remote; {
	case fault.Is(err, fault.Transient):
		return err
	case !hasPrivateKey, accepts(subject.transition(), address):
		return refuseOwnKey(ctx, s, subject.Ordinal)
	case address != entry.Address && chain.Status(entry.State).Staked():
		return otherKey(s.Order.Title(subject.Ordinal), address, entry.Address).Hint("%s", restoreStakedKey)
	}
	return RefuseSecondSigner(ctx, s, subject.Ordinal)
}

// transitionAcceptsKey reports whether a transition has recorded the private key with this address for the next pod. It
// is false in the network that a key is being moved out of (a handover), because that network gives the key away.
func accepts(record *v1alpha1.Transition, address string) bool {
	return record != nil && record.ToKey == address && !record.RemoteSigner && (record.Kind != v1alpha1.TransitionHandover || record.Side == plan.In)
}

// checkKeyUsable returns an error if a validator's next pod would not sign with the key in its Secret.
func refuseUnusableKey(ctx context.Context, subject Subject) error {
	return IntendRecordedKey(ctx, subject.Session, subject.Units, subject.Ordinal, &v1alpha1.Transition{})
}

// checkKeyMounted returns an error if the next pod would not mount the validator's key. The plan has made this check,
// but the pod template may have changed since. The check is skipped if the subject has no workloads (Units), because
// such a start resumes a node that the same operation has stopped or moved.
func refuseUnmountedKey(ctx context.Context, subject Subject) error {
	if subject.Units == nil {
		return nil
	}
	checker := subject.Session.Checks(subject.Units)
	if subject.Action == Start {
		return checker.RefuseFirstPod(ctx, subject.Ordinal)
	}
	if subject.Plan != nil { // refuseUnstartable includes this check, with the exceptions of the operation
		return nil
	}
	result, err := checker.Check(ctx, restartcheck.KeyMount, restartcheck.Restart{Ordinal: subject.Ordinal, Revision: subject.Revision})
	return cmp.Or(err, result.Err())
}

// checkPodCanStart checks that the next pod can start. The commands adopt and doctor report the same checks.
func refuseUnstartable(ctx context.Context, subject Subject) error {
	restart := restartcheck.Restart{Ordinal: subject.Ordinal, Revision: subject.Revision}
	if subject.Plan != nil {
		restart = subject.Plan.Restart
	}
	return subject.Session.Checks(subject.Units).Refuse(ctx, restart)
}

// requireDataSurvives repeats the check that the chain data survives the restart, because no later step could undo a loss.
func refuseDataLoss(ctx context.Context, subject Subject) error {
	result, err := CheckData(ctx, subject)
	return cmp.Or(err, result.Err())
}

// CheckDataSurvives reports whether the chain data survives the replacement of a pod. The result is empty if the
// operation does not need the data.
func CheckData(ctx context.Context, subject Subject) (restartcheck.Result, error) {
	if !dataWaivers.Requires(subject.Purpose) || !transition.Of(subject.transition()).KeepsData() {
		return restartcheck.Result{}, nil
	}
	return subject.Session.Checks(subject.Units).Check(ctx, restartcheck.Data, restartcheck.Restart{
		Ordinal: subject.Ordinal, Revision: subject.Revision,
	})
}
