package step

import (
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// AskForSigners adds to the error of a wait for validators whether the remote signers of
// those that are late are connected: a node without its signer ends, or is silent.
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
	return fault.New(fault.TimedOut, "%w", err).Hint("%s", remedy.StartSigner.As("check that the remote signer of %s is connected", strings.Join(names, ", ")))
}
