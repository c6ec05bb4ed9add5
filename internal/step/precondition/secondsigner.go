package precondition

import (
	"context"
	"errors"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// CheckNoSecondSigner returns a fault.Refused if a validator's Secret holds a private key with which a remote signer or
// another ValidatorNetwork on the same chain might sign, so that a new pod could double-sign. It returns a
// fault.Transient if that is unknown. ordinal is the validator's index in the network.
func CheckNoSecondSigner(ctx context.Context, s *step.Session, ordinal int) error {
	if err := checkNoLocalKeyCopy(ctx, s, ordinal); err != nil {
		return err
	}
	entry := network.RosterEntryOf(s.Network, ordinal)
	if entry == nil || entry.Transition != nil && entry.Transition.Kind == v1alpha1.TransitionRotate {
		return nil
	}
	// A handover moves a key here from another ValidatorNetwork. Until the handover is complete, the validator runs
	// with a temporary key, and status.roster has that key's address. If the Secret holds a different key, a user has
	// probably put the real key there too early, while the other ValidatorNetwork might still sign with it. Tests can
	// disable this safety check by the name "arriving-key".
	isMovingIn := plan.IsAwaitingKey(s.Network, int(entry.Ordinal)) && !guardswitch.DisabledByTest("arriving-key")
	if !isMovingIn && !entry.RemoteSigner {
		return nil
	}
	keysByOrdinal, err := s.ReadKeys(ctx, []int{ordinal})
	if fault.HasCode(err, fault.Transient) {
		return err
	}
	if err != nil || keysByOrdinal[ordinal].HasRemoteSigner {
		return nil //nolint:nilerr // a missing or unreadable Secret passes; see docs/development/spec/unanswered-checks.md
	}
	isRecordedKey := keys.Address(keysByOrdinal[ordinal].Consensus) == entry.Address
	displayName := s.Layout.DisplayName(ordinal)
	switch {
	case isMovingIn && !isRecordedKey:
		return fault.New(fault.Refused, "the Secret of %s holds a key that no handover has accepted, so its next pod could double-sign", displayName).
			WithAdvice("finish the move with %s, or %s and %s",
				remedy.Handover(s.Layout.Name(ordinal)).WithParameter(operation.ParamSide, "in").WithParameter(operation.ParamMinSigningHeight,
					"HEIGHT"), remedy.UseTemporaryKey.WithText("restore the temporary key in the Secret"), remedy.RunAgain)
	case !isMovingIn && isRecordedKey:
		return remoteSignerKeyInSecretError(displayName)
	}
	return nil
}

// ErrRemoteSignerKeyInSecret is wrapped in the refusal for a Secret that holds the private key of a remote signer.
var ErrRemoteSignerKeyInSecret = errors.New("holds the private key of another signer")

func remoteSignerKeyInSecretError(displayName string) error {
	return fault.New(fault.Refused, "the Secret of %s %w, so its next pod could double-sign", displayName, ErrRemoteSignerKeyInSecret).
		WithAdvice("%s, then %s", remedy.RemovePrivateKey.WithText("replace the private key in the Secret with its public key"), remedy.RunCommandAgain)
}
