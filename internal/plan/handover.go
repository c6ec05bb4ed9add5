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
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// A handover moves a validator's consensus key from one signer (a pod or a remote signer) to another. The two signers
// must never sign at the same time, so the validator is down in between. This file plans a handover, and checks that
// the chain and the validator can afford that downtime.

// UnsignedBlocksBeforeHandover is the number of blocks in which a consensus key must not sign before another process
// may use it. This prevents double signing.
const UnsignedBlocksBeforeHandover = 20

// signerStartBlocks is the number of blocks that a new signer may take to start, sync and vote.
const signerStartBlocks = 10

// MaxLateSignatureBlocks is the number of blocks in which a signature of the previous signer can still appear, after
// Rollcall has seen that signer stop. The delay arises because commits are read only up to the block before the head,
// and the queried node may be behind.
const MaxLateSignatureBlocks = 2

// The sides of a handover between two ValidatorNetworks on the same chain: the key moves into this network, or out of
// it.
const (
	SideIn  = "in"
	SideOut = "out"
)

// KeyHandover describes the handover of a key. It is stored in the status, so that another run can continue an
// interrupted handover.
type KeyHandover struct {
	Ordinal int `json:"ordinal"`
	// MinSigningHeight is the lowest height at which the new signer may sign. It is above all signatures of the
	// previous signer. It is 0 at first, and is set after UnsignedBlocksBeforeHandover blocks without a signature of
	// the key.
	MinSigningHeight int64 `json:"floor,omitempty"`
	// Side is SideIn or SideOut for a handover between networks; empty if the key stays in this network.
	Side string `json:"side,omitempty"`
	// ToCluster is the Kubernetes cluster to which the validator moves; empty if it stays in its cluster.
	ToCluster string `json:"to,omitempty"`
	// PodUID is the UID of the pod that runs without the key, and is restarted to load it.
	PodUID string `json:"pod,omitempty"`
}

// PreviousSigner describes the key's previous signer.
type PreviousSigner struct {
	// IsRemote is true for a remote signer, which Rollcall cannot observe, and false for the validator's pod.
	IsRemote bool
	// IsStopped is true if a user has confirmed that this signer will never sign again.
	IsStopped bool
	// MissableBlocks is how many blocks the validator may miss before it is jailed. It is negative if the chain does not
	// report that, or does not jail for downtime.
	MissableBlocks int64
}

// MakeHandover plans a handover. It returns an error if the downtime would halt the chain or get the validator
// jailed. That check is skipped for a validator that has already stopped signing.
func MakeHandover(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, handover KeyHandover, previous PreviousSigner) (*Plan, error) {
	validator := observed.Get(handover.Ordinal)
	// An unfinished handover is continued even if its validator was jailed meanwhile.
	pending := network.TransitionOf(vnet, handover.Ordinal)
	hasBegun := pending != nil && pending.Kind == v1alpha1.TransitionHandover
	if validator == nil ||
		validator.SetEntry == nil && !validator.HasMovedKey() && !hasBegun {
		return nil, fault.New(fault.Refused, "%s is not in consensus, so it has no active key to hand over", observed.DisplayName(handover.Ordinal)).
			WithAdvice("%s, then restart the validator: %s",
				remedy.StartSigner.WithText("start the new signer"), remedy.Roll(observed.NodeStates.Layout.Name(handover.Ordinal)))
	}
	duringHandover, isSigning := observed.Power, handover.MinSigningHeight == 0 && observed.CountsAsLive(validator.Identity.Address)
	// Check the downtime only if the handover takes signatures away. That is so in two cases:
	//   - The validator signs reliably.
	//   - The validator has signed only some recent commits, and the user has not confirmed that its signer is stopped.
	//     After such a confirmation, those signatures are merely the last ones from before the stop.
	if isSigning ||
		handover.MinSigningHeight == 0 && !previous.IsStopped && observed.OutageWouldCostSignatures(*validator) {
		if err := checkDowntime(vnet, observed, validator, previous.MissableBlocks, handoverBlocks(vnet, observed), "a handover"); err != nil {
			return nil, err
		}
	}
	if isSigning {
		duringHandover.Live -= validator.Power()
	}
	if previous.IsRemote && !previous.IsStopped && handover.MinSigningHeight == 0 {
		return nil, fault.New(fault.Refused, "a remote signer has the key of %s, and Rollcall cannot verify that this signer has stopped; without it %s%s",
			observed.DisplayName(handover.Ordinal), duringHandover, describeMissAllowance(previous.MissableBlocks)).
			WithAdvice("%s, make sure that it cannot restart, and %s (in a workflow: -p oldIsStopped=true)",
				remedy.StopSigner.WithText("stop that signer"), remedy.SetParameterTask("oldIsStopped", "run again with --old-is-stopped"))
	}
	p := &Plan{
		Operation:    operation.Handover,
		DesiredCount: observed.CurrentValidatorCount(),
		Replicas:     observed.CurrentValidatorCount(),
		Height:       observed.Height,
		Interval:     observed.BlockInterval.Round(time.Millisecond).String(),
		Handover:     &handover,
	}
	p.addChange(observed, *validator, "new signer", validator.Power())
	p.addBatch(observed, []census.Validator{*validator}, observed.Power,
		quorum.Power{Total: duringHandover.Total, Live: duringHandover.Live}, observed.Power)
	return p, nil
}

// handoverBlocks is how many blocks a validator misses in a handover. That is the wait of UnsignedBlocksBeforeHandover
// blocks plus the node's startup time. The node cannot start up during the wait: it loads its chain data only after the
// new signer has connected, and that signer may start only after the wait.
func handoverBlocks(vnet *v1alpha1.ValidatorNetwork, observed *census.Census) int64 {
	start := int64(max(signerStartBlocks, census.RequiredSignedBlocks(vnet)))
	if observed.BlockInterval > 0 {
		start = max(start, observed.BlocksIn(time.Duration(vnet.Spec.Safety.RestartSeconds)*time.Second))
	}
	return UnsignedBlocksBeforeHandover + start
}

// CheckIncomingHandoverDowntime returns an error if this network's nodes start so slowly that a validator handed over
// to this network would be jailed. The network that gives the key away cannot check that. missableBlocks is how many
// blocks the validator may miss; it is negative if the chain does not jail.
func CheckIncomingHandoverDowntime(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, ordinal int, missableBlocks int64) error {
	if downtimeBlocks := handoverBlocks(vnet, observed); missableBlocks >= 0 && missableBlocks < downtimeBlocks {
		return fault.New(fault.Refused, "%s would be jailed: it may miss %d more blocks, and a handover into this network takes at least %d",
			observed.DisplayName(ordinal), missableBlocks, downtimeBlocks).
			WithAdvice("keep the key in the source network; once the validator has signed more blocks, or the nodes start faster and spec.safety.restartSeconds is lower, %s; or %s",
				remedy.RunCommandAgain, remedy.RaiseSlashingWindow.WithText("raise the chain's signed_blocks_window"))
	}
	return nil
}

// MakeIncomingHandover plans the receiving side of a handover between networks. The node first runs without the key,
// and gets the key once the other network has stopped signing with it.
func MakeIncomingHandover(layout roster.Layout, handover KeyHandover, id chain.Identity, desired, running int) *Plan {
	action := "none: runs without the key"
	if handover.MinSigningHeight > 0 {
		action = "new signer"
	}
	return &Plan{
		Operation: operation.Handover, DesiredCount: desired, Replicas: running, Handover: &handover,
		Changes: []Change{{Ordinal: handover.Ordinal, Pod: layout.Name(handover.Ordinal), Address: id.Address,
			State: string(chain.Moved), Action: action}},
	}
}

// HaltedChainError refuses a key change, such as "a handover", on a halted chain.
func HaltedChainError(observed *census.Census, ordinal int, activity string) error {
	return fault.New(fault.Refused, "%s for %s cannot start while the chain is halted at height %d", activity, observed.DisplayName(ordinal), observed.Height).
		WithAdvice("find the cause with: %s", remedy.Doctor())
}

// checkDowntime returns an error if stopping a signing validator for downtimeBlocks would halt the chain, span a halt
// height, or get the validator jailed. missableBlocks is negative if it is unknown. activity names the operation in
// messages, such as "a handover".
func checkDowntime(
	vnet *v1alpha1.ValidatorNetwork, observed *census.Census, validator *census.Validator, missableBlocks, downtimeBlocks int64, activity string,
) error {
	if observed.IsHalted() {
		return HaltedChainError(observed, validator.Ordinal, activity)
	}
	// This also applies to a halt height that was abandoned. A node that already has the upgrade's image diverges there,
	// and the quorum check below has counted on its vote.
	if height := NextHaltHeight(vnet, observed.Height+1); height > 0 && height <= observed.Height+downtimeBlocks {
		return fault.New(fault.Refused, "%s for %s takes at least %d blocks, and spec.upgrades has halt height %d, which is %s away",
			activity, observed.DisplayName(validator.Ordinal), downtimeBlocks, height, CountNoun(int(height-observed.Height), "block")).
			WithAdvice("%s, then %s; if that upgrade was cancelled, %s: %s", remedy.Wait.WithText("wait until the chain has passed that height"),
				remedy.RunAgain, remedy.RemoveUpgrade.WithText("remove its entry from spec.upgrades"), edit.Network(vnet))
	}
	_, waitFor, err := NextRestart(vnet, observed, roster.Ordinals{validator.Ordinal}, 1)
	if err != nil {
		return err
	}
	if waitFor != "" {
		return fault.New(fault.Refused, "%s for %s cannot start while other validators are not signing: waiting for %s",
			activity, observed.DisplayName(validator.Ordinal), waitFor).
			WithAdvice("%s, then %s", remedy.FixNode.WithText("fix the validator that is not signing"), remedy.RunAgain)
	}
	if missableBlocks >= 0 && missableBlocks < downtimeBlocks {
		return fault.New(fault.Refused, "%s would be jailed: it may miss %d more blocks, and %s takes at least %d",
			observed.DisplayName(validator.Ordinal), missableBlocks, activity, downtimeBlocks).
			WithAdvice("%s, then %s; if the chain never allows that many missed blocks, replace the validator: %s",
				remedy.Wait.WithText("wait until it has signed more blocks"), remedy.RunAgain,
				remedy.Replace(observed.NodeStates.Layout.Name(validator.Ordinal)))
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
func StoppedAfterHandover(vnet *v1alpha1.ValidatorNetwork, states *workload.NodeStates) roster.Ordinals {
	return census.ValidatorsWithMovedKey(vnet).Without(states.ExpectedValidators())
}
