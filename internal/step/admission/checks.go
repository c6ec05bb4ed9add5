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

// refuseUnrecorded ensures that a later run can finish the restart.
func refuseUnrecorded(_ context.Context, x Subject) error {
	if x.transition() != nil {
		return nil
	}
	return fault.New(fault.Unexpected, "pod %s is not deleted, because no transition records its replacement", x.Session.Order.Pod(x.Ordinal))
}

// refuseMisfit refuses a follower that has a stake, or follows another chain.
func refuseMisfit(_ context.Context, x Subject) error {
	return plan.RefuseMisfit(x.Session.Network, x.Plan.Census, *x.Plan.Census.Get(x.Ordinal))
}

// refuseIntendedKey refuses a Secret whose key is not the one that the operation intends for the next pod.
func refuseIntendedKey(ctx context.Context, x Subject) error {
	s := x.Session
	switch x.Purpose {
	case Upgrade: // a node whose key is foreign in another way only keeps its pod, which must not delay the others
		if s.Order.SharesSigner(x.Ordinal) {
			if err := RefuseSecondSigner(ctx, s, x.Ordinal); err != nil {
				return err
			}
		}
		return RefuseUpgradeKey(ctx, s, x.Ordinal)
	case KeyChange: // the operation compares the new key with the chain
		if err := s.RefuseStaleKey(ctx, x.Ordinal); err != nil {
			return err
		}
		return refuseOwnKey(ctx, s, x.Ordinal)
	}
	return IntendKey(ctx, s, x.Plan.Census, *x.Plan.Census.Get(x.Ordinal), x.Intended)
}

// refuseForeignKey refuses a private key with which another process may sign.
func refuseForeignKey(ctx context.Context, x Subject) error {
	if x.Plan != nil && x.Purpose != Scaling { // refuseIntendedKey decides which key the operation accepts
		return nil
	}
	s, e := x.Session, network.Entry(x.Session.Network, x.Ordinal)
	if e == nil || e.Address == "" || control.Disabled("restart-key") {
		return nil
	}
	// A missing or unreadable Secret is an exception of docs/development/spec/unanswered-checks.md.
	address, remote, err := SecretKey(ctx, s, x.Ordinal)
	switch private := err == nil && !remote; {
	case fault.Is(err, fault.Transient):
		return err
	case !private, accepts(x.transition(), address):
		return refuseOwnKey(ctx, s, x.Ordinal)
	case address != e.Address && chain.Status(e.State).Staked():
		return otherKey(s.Order.Title(x.Ordinal), address, e.Address).Hint("%s", restoreStakedKey)
	}
	return RefuseSecondSigner(ctx, s, x.Ordinal)
}

// accepts reports whether a transition was admitted with a private key. The source of a handover gives its key away.
func accepts(t *v1alpha1.Transition, address string) bool {
	return t != nil && t.ToKey == address && !t.RemoteSigner && (t.Kind != v1alpha1.TransitionHandover || t.Side == plan.In)
}

// refuseUnusableKey refuses a Secret with which a validator's next pod would not sign.
func refuseUnusableKey(ctx context.Context, x Subject) error {
	return IntendRecordedKey(ctx, x.Session, x.Units, x.Ordinal, &v1alpha1.Transition{})
}

// refuseUnmountedKey refuses a revision without the validator's key. The plan has made this check, but the pod
// template may have changed since. A start without Units resumes a node that the same operation has stopped or moved.
func refuseUnmountedKey(ctx context.Context, x Subject) error {
	if x.Units == nil {
		return nil
	}
	checks := x.Session.Checks(x.Units)
	if x.Action == Start {
		return checks.RefuseFirstPod(ctx, x.Ordinal)
	}
	if x.Plan != nil { // refuseUnstartable includes this check, with the exceptions of the operation
		return nil
	}
	result, err := checks.Check(ctx, restartcheck.KeyMount, restartcheck.Restart{Ordinal: x.Ordinal, Revision: x.Revision})
	return cmp.Or(err, result.Err())
}

// refuseUnstartable runs the checks that adopt and doctor also report.
func refuseUnstartable(ctx context.Context, x Subject) error {
	restart := restartcheck.Restart{Ordinal: x.Ordinal, Revision: x.Revision}
	if x.Plan != nil {
		restart = x.Plan.Restart
	}
	return x.Session.Checks(x.Units).Refuse(ctx, restart)
}

// refuseDataLoss repeats the one restart check whose failure no later step could undo.
func refuseDataLoss(ctx context.Context, x Subject) error {
	result, err := CheckData(ctx, x)
	return cmp.Or(err, result.Err())
}

// CheckData reports whether the chain data survives the replacement of a pod, if it has to.
func CheckData(ctx context.Context, x Subject) (restartcheck.Result, error) {
	if !dataWaivers.Requires(x.Purpose) || !transition.Of(x.transition()).KeepsData() {
		return restartcheck.Result{}, nil
	}
	return x.Session.Checks(x.Units).Check(ctx, restartcheck.Data, restartcheck.Restart{Ordinal: x.Ordinal, Revision: x.Revision})
}
