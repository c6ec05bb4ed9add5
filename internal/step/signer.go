package step

import (
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// AddRemoteSignerAdvice adds to a timeout error the advice to check the remote signers, because a chain node whose
// signer is not connected exits or does not sign. awaitedOrdinals are the indexes of the validators that the step was
// waiting for. Any other error is returned unchanged.
func (s *Session) AddRemoteSignerAdvice(err error, awaitedOrdinals []int) error {
	if !fault.HasCode(err, fault.TimedOut) {
		return err
	}
	var names []string
	for _, ordinal := range slices.Sorted(slices.Values(awaitedOrdinals)) {
		if entry := network.RosterEntryOf(s.Network, ordinal); entry != nil && entry.RemoteSigner || s.Layout.SharesSigner(ordinal) {
			names = append(names, s.Layout.DisplayName(ordinal))
		}
	}
	if len(names) == 0 {
		return err
	}
	return fault.New(fault.TimedOut, "%w", err).WithAdvice("%s",
		remedy.StartSigner.WithText("check that the remote signer of %s is connected", strings.Join(names, ", ")))
}
