package node

import (
	"context"
	"log/slog"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// This file checks that the consensus key in the validator's Secret may be used with the node's volume. The volume has
// a signing state (priv_validator_state.json), which records the last vote of one key. It cannot keep any other key from double-signing.

// checkKeyOwnership returns an error if the private consensus key must not run with this volume: either the volume has
// signed with another key, or the key was handed over (moved) to another signer. It also sets local.lastSignedHeight and
// local.wasOnRemoteSigner, which checkDoubleSign needs. minState is the optional signing state in the validator's Secret, which sets a
// minimum signing height.
func (c Config) checkKeyOwnership(ctx context.Context, local *localNode, volume volumeKeyState, minState signingState) error {
	handover, err := readHandover(c.Home)
	if err != nil {
		return err
	}
	if volume.consensusAddress != local.address {
		// A state that was only copied from the Secret does not mean that the volume has signed.
		copiedFromSecret := volume.lastSignedHeight == minState.Height && !volume.hasSignature
		neverSigned := volume.consensusAddress == "" || volume.lastSignedHeight == 0 || copiedFromSecret
		if neverSigned || local.isRotatedFrom(ctx, volume.consensusAddress) {
			return nil
		}
		return fault.New(fault.Refused,
			"the volume of %s belongs to consensus key %s, but Secret %s-keys has key %s", c.Name, volume.consensusAddress, c.Name, local.address).
			WithAdvice("restore the Secret; only if the old key is retired and other nodes have the chain, delete the PersistentVolumeClaim; " +
				"after a rotation on the chain, the node starts once a peer reports the new key")
	}
	local.lastSignedHeight = volume.lastSignedHeight
	// The key may run if it was never handed over. It may also run if the user has explicitly taken it back, by putting
	// a signing state into the Secret that is higher than the volume's state.
	if handover.Address != local.address || minState.Height > volume.lastSignedHeight {
		return nil
	}
	// The key was handed over, and is back in the Secret. If its other signer has never connected to this node, nothing can show that
	// the signer has stopped. If it was this node's remote signer, checkDoubleSign decides from the key's recent votes.
	if !handover.SignerConnected {
		return keyHandedOverError(c.Name, local.address, volume.lastSignedHeight)
	}
	local.wasOnRemoteSigner = true
	return nil
}

// checkAndClaimVolume makes the last checks before the chain binary starts: the data must not predate a chain reset,
// and no other process may sign with the key. It then records on the volume which key the volume is used with.
func (c Config) checkAndClaimVolume(ctx context.Context, local localNode, id volumeIdentity, minState signingState, log *slog.Logger) error {
	if err := c.checkChainNotReset(ctx, local); err != nil {
		return err
	}
	// An empty consensus address means that a remote signer holds the key. That signer has its own double-sign
	// protection, so the node only records the handover.
	updateMarker := markHandover
	if id.ConsensusAddress != "" {
		updateMarker = clearHandover
		if !c.SkipDoubleSignGuard {
			if err := local.checkDoubleSign(ctx, c.PeerTimeout, log); err != nil {
				return err
			}
		}
	}
	if err := claimVolume(c.Home, id); err != nil {
		return err
	}
	// The order matters. checkKeyOwnership accepts a key with a handover marker only while the Secret's signing state
	// is higher than the volume's. If the volume's state were raised first and the process were then killed, the next
	// start would refuse the key. So the marker is removed first.
	if err := updateMarker(c.Home); err != nil {
		return err
	}
	if err := c.applyMinSigningHeight(ctx, local); err != nil {
		return err
	}
	return raiseSigningState(c.Home, minState)
}
