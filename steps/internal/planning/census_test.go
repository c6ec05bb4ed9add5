package planning

import (
	"crypto/ed25519"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

func TestAnOldKeyInTheSecretOfARotatedValidator(t *testing.T) {
	t.Parallel()
	before, after := make(ed25519.PublicKey, ed25519.PublicKeySize), ed25519.PublicKey("the new key, which has 32 bytes.")
	c := &census.Census{Validators: []census.Validator{
		{Ordinal: 2, Identity: chain.Identity{Address: "B"}},
		{Ordinal: 3, Identity: chain.Identity{Address: "NEW"}, PreviousAddress: keys.Address(before)},
	}}
	require.NoError(t, checkNoRotatedOutKeys(c, map[int]keys.Validator{3: {Consensus: after}}))
	err := checkNoRotatedOutKeys(c, map[int]keys.Validator{3: {Consensus: before}})
	require.True(t, fault.HasCode(err, fault.Refused))
	require.EqualError(t, err, "the consensus key of validator-3 was rotated to NEW, but its Secret holds the old key "+keys.Address(before)+
		"; put the new key in the Secret; the old key must never be used again")
}
