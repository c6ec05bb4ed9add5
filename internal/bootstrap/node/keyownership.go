package node

import (
	"context"
	"log/slog"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// checkKeyOwnership refuses a private consensus key that must not run with this volume: the volume has signed with
// another key, or the key was handed over to another signer. It also sets the fields of local that the double-sign
// guard needs. minState is the signing state in the validator's Secret, which sets a minimum signing height.
func (c Config) checkKeyOwnership(ctx context.Context, local *localNode, v volumeKeyState, minState signingState) error {
	handover, err := readHandover(c.Home)
	if err != nil {
		return err
	}
	if v.owner != local.address {
		// A state that was only copied from the Secret does not mean that the volume has signed.
		copiedFromSecret := v.lastSigned == minState.Height && !v.hasSignature
		unused := v.owner == "" || v.lastSigned == 0 || copiedFromSecret
		if unused || local.replacesKey(ctx, v.owner) {
			return nil
		}
		return fault.New(fault.Refused,
			"the volume of %s belongs to consensus key %s, but Secret %s-keys has key %s", c.Name, v.owner, c.Name, local.address).
			Hint("restore the Secret, or delete the PersistentVolumeClaim if the old key is retired; " +
				"after a rotation on the chain, the node starts once a peer reports the new key")
	}
	local.lastSigned = v.lastSigned
	// A user takes back a key that was handed over by putting a higher signing state into the Secret.
	if handover.Address != local.address || minState.Height > v.lastSigned {
		return nil
	}
	if !handover.SignerConnected {
		return handedOver(c.Name, local.address, v.lastSigned)
	}
	local.returning = true
	return nil
}

// takeVolume makes the last checks before the chain binary starts. It refuses data from before a chain reset, runs
// the double-sign guard, and then records on the volume which key it is used with.
func (c Config) takeVolume(ctx context.Context, local localNode, id identity, minState signingState, log *slog.Logger) error {
	if err := c.refusePreviousHistory(ctx, local); err != nil {
		return err
	}
	updateMarker := markHandover // a remote signer has its own double-sign protection
	if id.ConsensusAddress != "" {
		updateMarker = clearHandover
		if !c.Unguarded {
			if err := local.checkDoubleSign(ctx, c.Wait, log); err != nil {
				return err
			}
		}
	}
	if err := claimVolume(c.Home, id); err != nil {
		return err
	}
	// The signing state is raised last. A key that was handed over is accepted again only while the Secret's state
	// is higher than the volume's, so the handover marker must be removed first.
	if err := updateMarker(c.Home); err != nil {
		return err
	}
	if err := c.raiseForRequest(ctx, local); err != nil {
		return err
	}
	return raiseState(c.Home, minState)
}
