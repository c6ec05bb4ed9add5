package plan

import (
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// DefaultRestartTime is the default of spec.safety.restartSeconds: how long a validator is expected not to sign during
// a restart.
const DefaultRestartTime = 15 * time.Second

// MakeRotation plans a new consensus key for one validator. The key is first changed on the chain, and then the pod is
// restarted. The parameter roll describes that restart, and lists only this validator.
//
// usesRemoteSigner is true if a user must start a remote signer with the new key. The expected downtime then includes
// another UnsignedBlocksBeforeHandover blocks. missableBlocks is how many blocks the validator may miss before it is
// jailed; negative if that is unknown.
func MakeRotation(
	vnet *v1alpha1.ValidatorNetwork, observed *census.Census, roll RollingRestart, newKeyAddress string, usesRemoteSigner bool, missableBlocks int64,
) (*Plan, error) {
	validator := observed.Get(roll.Ordinals[0])
	if err := RequireActiveKey(observed, roll.Ordinals[0], newKeyAddress); err != nil {
		return nil, err
	}
	if observed.OutageWouldCostSignatures(*validator) {
		downtimeBlocks := int64(census.RequiredSignedBlocks(vnet))
		if observed.BlockInterval > 0 {
			downtimeBlocks += observed.BlocksIn(MinRestartDowntime(vnet, validator.Pod))
		}
		if usesRemoteSigner {
			downtimeBlocks += UnsignedBlocksBeforeHandover
		}
		if err := checkDowntime(vnet, observed, validator, missableBlocks, downtimeBlocks, "a key rotation"); err != nil {
			return nil, err
		}
	}
	p, err := MakeRoll(vnet, observed, roll, Batcher{AtOnce: 1})
	if err != nil {
		return nil, err
	}
	p.Operation, p.NewKeyAddress = operation.Rotate, newKeyAddress
	for i := range p.Changes {
		p.Changes[i].Action = "new key"
	}
	return p, nil
}

// RequireActiveKey returns an error for a key rotation of a validator outside the consensus set. It returns nil if the
// chain already has the new key. Only the restart is left then, even if the validator was jailed since.
func RequireActiveKey(observed *census.Census, ordinal int, newKeyAddress string) error {
	validator, name := observed.Get(ordinal), observed.NodeStates.Layout.Name(ordinal)
	if validator != nil && (validator.SetEntry != nil || validator.StakingRecord.Address == newKeyAddress) {
		return nil
	}
	refusal := fault.New(fault.Refused, "%s is not in consensus, so it has no active key to rotate", observed.DisplayName(ordinal))
	if validator != nil && validator.IsStaked() {
		return refusal.WithAdvice("%s, and rotate it after the validator has returned; if it is jailed, run: %s",
			remedy.RestoreKey.WithText("restore the staked key"), remedy.Unjail(name))
	}
	if advice, found := AdviceForReplacedKey(observed, ordinal, newKeyAddress); found {
		return refusal.WithAdvice("%s; then stake it: %s", advice, remedy.ScaleN())
	}
	return refusal.WithAdvice("a validator without a stake joins with the key in its Secret: %s", remedy.ScaleN())
}

// AdviceForReplacedKey returns the advice for a validator without a stake whose node still runs with an earlier key of
// its Secret. found is false in any other case, such as a node that runs with the key of a member of the consensus set.
func AdviceForReplacedKey(observed *census.Census, ordinal int, secretKeyAddress string) (_ remedy.Advice, found bool) {
	validator := observed.Get(ordinal)
	if validator == nil || validator.IsStaked() || validator.HasMovedKey() || validator.Node == nil || validator.Node.MightUseKey(secretKeyAddress) {
		return remedy.Advice{}, false
	}
	if _, isInSet := observed.ConsensusSet.Find(validator.Node.Address); isInSet {
		return remedy.Advice{}, false
	}
	// A restart alone is not enough, because rollcall-node refuses another key on a volume that has signed.
	return remedy.New("%s, or %s", remedy.RestoreKey.WithText("restore the node's key in the Secret"),
		remedy.EmptyVolume.WithText("delete its pod to load the new key, together with its volume if the node has ever signed")), true
}
