package plan

import (
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// A handover moves a validator's consensus key from one signer (a pod or a remote signer) to another. The two signers
// must never sign at the same time, so the validator is down in between. This file plans a handover, and checks that
// the chain and the validator can afford that downtime.

// UnsignedBlocksBeforeHandover is the number of blocks in which a consensus key must not sign before another process
// may use it. This prevents double signing.
const Silence = 20

// signerStartBlocks is the number of blocks that a new signer may take to start, sync and vote.
const signerStart = 10

// MaxLateSignatureBlocks is how many blocks after the previous signer was seen to stop its last signature may still
// appear. The delay arises because commits are read only up to the block before the head, and the queried node may be
// behind.
const MaxLate = 2

// The sides of a handover between two networks: the key moves into this network, or out of it.
const (
	In  = "in"
	Out = "out"
)

// KeyHandover describes the handover of a key. It is stored in the status, so that another run can continue an
// interrupted handover.
type Moving struct {
	Ordinal int `json:"ordinal"`
	// MinSigningHeight is the lowest height at which the new signer may sign. It is above all signatures of the
	// previous signer. It is 0 until the key has not signed for UnsignedBlocksBeforeHandover blocks.
	Floor int64 `json:"floor,omitempty"`
	// Side is SideIn or SideOut for a handover between networks; empty if the key stays in this network.
	Side string `json:"side,omitempty"`
	// ToCluster is the Kubernetes cluster to which the validator moves; empty if it stays in its cluster.
	To string `json:"to,omitempty"`
	// PodUID is the UID of the pod that runs without the key, and is restarted to load it.
	Pod string `json:"pod,omitempty"`
}

// PreviousSigner describes the key's previous signer.
type Old struct {
	// IsRemote is true for a remote signer, which Rollcall cannot observe, and false for the validator's pod.
	Remote bool
	// IsStopped is true if a user has confirmed that this signer will never sign again.
	Stopped bool
	// MissableBlocks is how many blocks the validator may miss before it is jailed. It is negative if the chain does not
	// report that, or does not jail for downtime.
	MayMiss int64
}

// MakeHandover plans a handover. It returns an error if the downtime would halt the chain or get the validator
// jailed. That check is skipped for a validator that has already stopped signing.
func MakeHandover(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, handover Moving, previous Old) (*Plan, error) {
	validator := observed.Get(handover.Ordinal)
	// A handover that has stalled is continued even if its validator was jailed since.
	pending := network.Transition(vnet, handover.Ordinal)
	hasBegun := pending != nil && pending.Kind == v1alpha1.TransitionHandover
	if validator == nil ||
		validator.Member == nil && !validator.Elsewhere() && !hasBegun {
		return nil, fault.New(fault.Refused, "%s is not in consensus, so it has no active key to hand over", observed.Title(handover.Ordinal)).
			Hint("%s, then restart the validator: %s",
				remedy.StartSigner.As("start the new signer"), remedy.Roll(observed.Units.Order.Name(handover.Ordinal)))
	}
	duringHandover, isSigning := observed.Power, handover.Floor == 0 && observed.Alive(validator.Identity.Address)
	// Check the downtime only for a validator that still signs. If the user has just stopped the signer, its last votes
	// are still in recent commits, and they do not count.
	if isSigning ||
		handover.Floor == 0 && !previous.Stopped && observed.Voting(*validator) {
		if err := refuseDowntime(vnet, observed, validator, previous.MayMiss, handoverBlocks(vnet, observed), "a handover"); err != nil {
			return nil, err
		}
	}
	if isSigning {
		duringHandover.Live -= validator.Power()
	}
	if previous.Remote && !previous.Stopped && handover.Floor == 0 {
		return nil, fault.New(fault.Refused, "a remote signer has the key of %s, and Rollcall cannot verify that this signer has stopped; without it %s%s",
			observed.Title(handover.Ordinal), duringHandover, describeMissAllowance(previous.MayMiss)).
			Hint("%s, make sure that it cannot restart, and %s (in a workflow: -p oldIsStopped=true)",
				remedy.StopSigner.As("stop that signer"), remedy.Parameter("oldIsStopped", "run again with --old-is-stopped"))
	}
	p := &Plan{
		Operation: operation.Handover,
		Wanted:    observed.Running(),
		Replicas:  observed.Running(),
		Height:    observed.Height,
		Interval:  observed.Interval.Round(time.Millisecond).String(),
		Moving:    &handover,
	}
	p.addChange(observed, *validator, "new signer", validator.Power())
	p.addBatch(observed, []census.Validator{*validator}, observed.Power,
		quorum.Power{Total: duringHandover.Total, Live: duringHandover.Live}, observed.Power)
	return p, nil
}

// handoverBlocks is how many blocks a validator misses in a handover. The node's startup time adds to the wait, because
// a node loads its data only once it has its signer.
func handoverBlocks(vnet *v1alpha1.ValidatorNetwork, observed *census.Census) int64 {
	start := int64(max(signerStart, census.ProofBlocks(vnet)))
	if observed.Interval > 0 {
		start = max(start, observed.BlocksIn(time.Duration(vnet.Spec.Safety.RestartSeconds)*time.Second))
	}
	return Silence + start
}

// CheckIncomingHandoverDowntime returns an error if this network's nodes start so slowly that a validator handed over
// to this network would be jailed. The source network cannot check that. missableBlocks is how many blocks the
// validator may miss; it is negative if the chain does not jail.
func RefuseSlowArrival(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, ordinal int, missableBlocks int64) error {
	if downtimeBlocks := handoverBlocks(vnet, observed); missableBlocks >= 0 && missableBlocks < downtimeBlocks {
		return fault.New(fault.Refused, "%s would be jailed: it may miss %d more blocks, and a handover into this network takes at least %d",
			observed.Title(ordinal), missableBlocks, downtimeBlocks).
			Hint("keep the key in the source network; once the validator has signed more blocks, or the nodes start faster and spec.safety.restartSeconds is lower, %s; or %s",
				remedy.CommandAgain, remedy.RaiseSlashingWindow.As("raise the chain's signed_blocks_window"))
	}
	return nil
}

// MakeIncomingHandover plans the receiving side of a handover between networks. The node first runs without the key, and
// gets it once the source network has released it.
func MakeArrival(order roster.Order, handover Moving, id chain.Identity, desired, running int) *Plan {
	action := "none: runs without the key"
	if handover.Floor > 0 {
		action = "new signer"
	}
	return &Plan{
		Operation: operation.Handover, Wanted: desired, Replicas: running, Moving: &handover,
		Changes: []Change{{Ordinal: handover.Ordinal, Pod: order.Name(handover.Ordinal), Address: id.Address,
			State: string(chain.Moved), Transaction: action}},
	}
}

// checkDowntime returns an error if stopping a signing validator for downtimeBlocks would halt the chain or get the
// validator jailed. missableBlocks is negative if it is unknown. activity names the operation in messages, such as "a
// handover".
func refuseDowntime(
	vnet *v1alpha1.ValidatorNetwork, observed *census.Census, validator *census.Validator, missableBlocks, downtimeBlocks int64, activity string,
) error {
	if observed.Halted() {
		return fault.New(fault.Refused, "%s for %s cannot start while the chain is halted at height %d",
			activity, observed.Title(validator.Ordinal), observed.Height).
			Hint("find the cause with: %s", remedy.Doctor())
	}
	_, waitFor, err := NextRestart(vnet, observed, roster.Ordinals{validator.Ordinal}, 1)
	if err != nil {
		return err
	}
	if waitFor != "" {
		return fault.New(fault.Refused, "%s for %s cannot start while other validators are not signing: waiting for %s",
			activity, observed.Title(validator.Ordinal), waitFor).
			Hint("%s, then %s", remedy.FixNode.As("fix the validator that is not signing"), remedy.Again)
	}
	if missableBlocks >= 0 && missableBlocks < downtimeBlocks {
		return fault.New(fault.Refused, "%s would be jailed: it may miss %d more blocks, and %s takes at least %d",
			observed.Title(validator.Ordinal), missableBlocks, activity, downtimeBlocks).
			Hint("%s, then %s; if the chain never allows that many missed blocks, replace the validator: %s",
				remedy.Wait.As("wait until it has signed more blocks"), remedy.Again, remedy.Replace(observed.Units.Order.Name(validator.Ordinal)))
	}
	return nil
}

// describeMissAllowance returns a message suffix with the number of blocks that a validator may miss; empty if
// that is unknown.
func describeMissAllowance(missableBlocks int64) string {
	if missableBlocks < 0 {
		return ""
	}
	return fmt.Sprintf("; it may miss %d more blocks before it is jailed", missableBlocks)
}

// StoppedAfterHandover returns the validators whose key has moved to another network, and whose node is stopped.
func StoppedSources(vnet *v1alpha1.ValidatorNetwork, states *workload.Units) roster.Ordinals {
	return census.Elsewhere(vnet).Without(states.Asked())
}
