package node

import (
	"context"
	"log/slog"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// admit refuses a private key that the volume must not run with, and sets what the double-sign
// guard needs to know about the volume. floor is the Secret's signing state.
func (c Config) admit(ctx context.Context, s *subject, v volume, floor signingState) error {
	released, err := readRelease(c.Home)
	if err != nil {
		return err
	}
	if v.owner != s.address {
		// A state that only repeats the Secret's minimum signing height is no signature.
		unused := v.owner == "" || v.lastSigned == 0 || v.lastSigned == floor.Height && !v.hasSignature
		if unused || s.replaces(ctx, v.owner) {
			return nil
		}
		return fault.New(fault.Refused, "the volume of %s belongs to consensus key %s, but Secret %s-keys has key %s", c.Name, v.owner, c.Name, s.address).
			Hint("restore the Secret, or delete the PersistentVolumeClaim if the old key is retired; after a rotation on the chain, the node starts once a peer reports the new key")
	}
	s.lastSigned = v.lastSigned
	switch {
	case released.Address != s.address || floor.Height > v.lastSigned:
	case released.SignerConnected:
		s.returning = true
	default:
		return handedOver(c.Name, s.address, v.lastSigned)
	}
	return nil
}

// takeVolume checks the volume's history, runs the double-sign guard, and then records which key the volume runs with.
func (c Config) takeVolume(ctx context.Context, s subject, id identity, floor signingState, log *slog.Logger) error {
	if err := c.refusePreviousHistory(ctx, s); err != nil {
		return err
	}
	record := releaseKey // a remote signer guards its own key
	if id.ConsensusAddress != "" {
		record = forgetRelease
		if !c.Unguarded {
			if err := s.check(ctx, c.Wait, log); err != nil {
				return err
			}
		}
	}
	if err := claimVolume(c.Home, id); err != nil {
		return err
	}
	// The state is raised last: only a higher state in the Secret lets a released key return.
	if err := record(c.Home); err != nil {
		return err
	}
	if err := c.raiseForRequest(ctx, s); err != nil {
		return err
	}
	return raiseState(c.Home, floor)
}
