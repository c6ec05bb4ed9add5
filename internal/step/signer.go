package step

import (
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// AskForSigners adds a hint to a timeout: check the remote signers of the late validators. A node whose signer is not
// connected exits or does not sign. Any other error is returned unchanged.
func (s *Session) AskForSigners(err error, late []int) error {
	if !fault.Is(err, fault.TimedOut) {
		return err
	}
	var names []string
	for _, o := range slices.Sorted(slices.Values(late)) {
		if e := network.Entry(s.Network, o); e != nil && e.RemoteSigner || s.Order.SharesSigner(o) {
			names = append(names, s.Order.Title(o))
		}
	}
	if len(names) == 0 {
		return err
	}
	return fault.New(fault.TimedOut, "%w", err).Hint("%s",
		remedy.StartSigner.As("check that the remote signer of %s is connected", strings.Join(names, ", ")))
}
