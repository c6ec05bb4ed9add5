package cosmos

import (
	"crypto/ed25519"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

func TestWhoMayBeDisplacedFromAFullSet(t *testing.T) {
	key := make([]byte, ed25519.PublicKeySize)
	self, large := slotCandidate{operator: "self", power: 20}, slotCandidate{"large", 30, &validator{moniker: "Large"}}
	small, reserved := slotCandidate{"small", 10, &validator{moniker: "Small", pubKey: key}}, slotCandidate{operator: "reserved", power: 10}
	var asked []string
	allow := func(addresses []string) error {
		asked = addresses
		return nil
	}
	require.NoError(t, checkFullSet(self, []slotCandidate{large, self, small}, setLimit{size: 2}, allow))
	require.Equal(t, []string{keys.Address(key)}, asked)

	for cause, err := range map[string]error{
		"would displace validator small": checkFullSet(self, []slotCandidate{large, self, small}, setLimit{size: 2}, nil),
		"that is ours":                   checkFullSet(self, []slotCandidate{large, self, small}, setLimit{size: 2}, func([]string) error { return errors.New("that is ours") }),
		"would stay inactive":            checkFullSet(self, []slotCandidate{large, self}, setLimit{size: 1}, allow),
		"currently being staked":         checkFullSet(self, []slotCandidate{large, self, reserved}, setLimit{size: 2}, allow),
	} {
		require.ErrorContains(t, err, cause)
		require.Equal(t, fault.Refused, fault.CodeOf(err))
	}
}
