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

// Reasons that several waivers share.
const (
	// planned waives only the repetition of a check right before the action.
	planned     = "the plan has made this check, with the exceptions of its operation"
	bestChance  = "the previous revision is the node's best chance in any case"
	noStake     = "the validator has left the consensus set, and the chain records that"
	accepted    = "the plan has accepted the key, and the transition records it"
	ownRevision = "the operation selects the revision for the height of the halt"
	noSuccessor = "no new pod is needed"
	noCensus    = "a halted chain may allow no census"
)

// Checks are the preconditions for one node.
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

// Quorum has the waivers of the check that the chain can spare a node. The gate makes that check for a batch as a whole.
var Quorum = Waivers{
	Restart:  "the batch was chosen by the same rule, from a census that must still be current",
	Redial:   "the node cannot vote",
	Upgrade:  "the node has halted",
	Recovery: "the chain is proven to be halted",
	Surplus:  noStake, Scaling: noStake,
}

// Images has the waivers of the check that a working node could pull the images of its next pod. It needs
// a pod of its own, so the gate makes that check for a batch as a whole.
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

// refuseUnrecorded refuses a stop unless the status has a transition for it: the record from which a later run can
// finish the restart.
func refuseUnrecorded(_ context.Context, subject Subject) error {
	if subject.transition() != nil {
		return nil
	}
	return fault.New(fault.Unexpected, "pod %s is not deleted, because no transition records its replacement",
		subject.Session.Order.Pod(subject.Ordinal))
}

// refuseMisfit refuses a follower (a non-validator node) that has a stake, or that is on another chain.
func refuseMisfit(_ context.Context, subject Subject) error {
	return plan.RefuseMisfit(subject.Session.Network, subject.Plan.Census, *subject.Plan.Census.Get(subject.Ordinal))
}

// refuseIntendedKey refuses a Secret whose key is not the one that the operation intends for the next pod.
func refuseIntendedKey(ctx context.Context, subject Subject) error {
	s := subject.Session
	switch subject.Purpose {
	case Upgrade: // any other key problem only keeps this node's pod, and must not delay the other nodes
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

// refuseForeignKey refuses a private key with which another process may sign.
func refuseForeignKey(ctx context.Context, subject Subject) error {
	if subject.Plan != nil && subject.Purpose != Scaling { // refuseIntendedKey decides which key the operation accepts
		return nil
	}
	s, entry := subject.Session, network.Entry(subject.Session.Network, subject.Ordinal)
	if entry == nil || entry.Address == "" || control.Disabled("restart-key") {
		return nil
	}
	// A missing or unreadable Secret is an exception of docs/development/spec/unanswered-checks.md.
	address, remote, err := SecretKey(ctx, s, subject.Ordinal)
	switch private := err == nil && !remote; {
	case fault.Is(err, fault.Transient):
		return err
	case !private, accepts(subject.transition(), address):
		return refuseOwnKey(ctx, s, subject.Ordinal)
	case address != entry.Address && chain.Status(entry.State).Staked():
		return otherKey(s.Order.Title(subject.Ordinal), address, entry.Address).Hint("%s", restoreStakedKey)
	}
	return RefuseSecondSigner(ctx, s, subject.Ordinal)
}

// accepts reports whether a transition was admitted with a private key. The source of a handover gives its key away.
func accepts(t *v1alpha1.Transition, address string) bool {
	return t != nil && t.ToKey == address && !t.RemoteSigner && (t.Kind != v1alpha1.TransitionHandover || t.Side == plan.In)
}

// refuseUnusableKey refuses a Secret with which a validator's next pod would not sign.
func refuseUnusableKey(ctx context.Context, subject Subject) error {
	return IntendRecordedKey(ctx, subject.Session, subject.Units, subject.Ordinal, &v1alpha1.Transition{})
}

// refuseUnmountedKey refuses a revision without the validator's key. The plan has made this check, but the pod
// template may have changed since. A start without Units resumes a node that the same operation has stopped or moved.
func refuseUnmountedKey(ctx context.Context, subject Subject) error {
	if subject.Units == nil {
		return nil
	}
	checks := subject.Session.Checks(subject.Units)
	if subject.Action == Start {
		return checks.RefuseFirstPod(ctx, subject.Ordinal)
	}
	if subject.Plan != nil { // refuseUnstartable includes this check, with the exceptions of the operation
		return nil
	}
	result, err := checks.Check(ctx, restartcheck.KeyMount, restartcheck.Restart{Ordinal: subject.Ordinal, Revision: subject.Revision})
	return cmp.Or(err, result.Err())
}

// refuseUnstartable runs the checks that adopt and doctor also report.
func refuseUnstartable(ctx context.Context, subject Subject) error {
	restart := restartcheck.Restart{Ordinal: subject.Ordinal, Revision: subject.Revision}
	if subject.Plan != nil {
		restart = subject.Plan.Restart
	}
	return subject.Session.Checks(subject.Units).Refuse(ctx, restart)
}

// refuseDataLoss repeats the check that the chain data survives the restart, because no later step could undo a loss.
func refuseDataLoss(ctx context.Context, subject Subject) error {
	result, err := CheckData(ctx, subject)
	return cmp.Or(err, result.Err())
}

// CheckData reports whether the chain data survives the replacement of a pod, if it has to.
func CheckData(ctx context.Context, subject Subject) (restartcheck.Result, error) {
	if !dataWaivers.Requires(subject.Purpose) || !transition.Of(subject.transition()).KeepsData() {
		return restartcheck.Result{}, nil
	}
	return subject.Session.Checks(subject.Units).Check(ctx, restartcheck.Data, restartcheck.Restart{
		Ordinal: subject.Ordinal, Revision: subject.Revision,
	})
}
