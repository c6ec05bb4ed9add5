package comet

import (
	"bytes"
	"crypto/ed25519"
	"encoding/hex"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// The bytes were made by CometBFT v0.38.26's types.VoteSignBytes.
func TestVotesAreTheBytesThatCometBFTSigns(t *testing.T) {
	t.Parallel()
	h := signedHeader{
		chainID: "vector-1", height: 12345,
		block: blockID{hash: bytes.Repeat([]byte{0xAB}, 32), partsTotal: 3, partsHash: bytes.Repeat([]byte{0xCD}, 32)},
	}
	at := time.Date(2026, 12, 1, 15, 4, 5, 67890, time.UTC)
	inRound := h
	inRound.round = 2
	require.Equal(t, "74080211393000000000000019020000000000000022480a20abababababababababababababababababababababababababababababababab122408031220cdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcd2a0a08e5c3bbd80610b292043208766563746f722d31",
		hex.EncodeToString(inRound.signBytes(commitSignature{vote: chain.VoteForBlock, time: at})))
	require.Equal(t, "2108021139300000000000002a0a08e5c3bbd80610b292043208766563746f722d31",
		hex.EncodeToString(h.signBytes(commitSignature{vote: chain.VoteForNil, time: at})), "a vote for nil, in round 0")
}

// signedBy returns a commit that n members have signed, and the members.
func signedBy(n int) (h signedHeader, members []typedMember) {
	h = signedHeader{chainID: "batch-1", height: 7}
	for i := range n {
		key := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(i)}, ed25519.SeedSize))
		s := commitSignature{vote: chain.VoteForBlock, address: strconv.Itoa(i), time: time.Unix(int64(i), 0)}
		s.bytes = ed25519.Sign(key, h.signBytes(s))
		h.signatures = append(h.signatures, s)
		members = append(members, typedMember{chain.SetMember{PubKey: key[ed25519.SeedSize:]}, keyEd25519})
	}
	return h, members
}

func TestAnInvalidSignatureIsFoundInAnyBatch(t *testing.T) {
	t.Parallel()
	const n = 2*verifyBatchSize + 1
	for _, i := range []int{0, verifyBatchSize - 1, verifyBatchSize, n - 1} {
		h, members := signedBy(n)
		_, found := h.findInvalidSignature(members)
		require.False(t, found)
		for _, forged := range [][]byte{h.signatures[(i+1)%n].bytes, h.signatures[i].bytes[1:], nil} {
			h.signatures[i].bytes = forged
			address, found := h.findInvalidSignature(members)
			require.True(t, found)
			require.Equal(t, strconv.Itoa(i), address)
		}
	}
}

func TestASignatureThatOnlyZIP215AllowsIsValid(t *testing.T) {
	t.Parallel()
	h, members := signedBy(3)
	// The key and R are the identity point, and S is zero. R has a sign bit, which is not canonical.
	key, crafted := make([]byte, ed25519.PublicKeySize), make([]byte, ed25519.SignatureSize)
	key[0], crafted[0], crafted[31] = 1, 1, 0x80
	members[1].PubKey, h.signatures[1].bytes = key, crafted
	require.False(t, ed25519.Verify(key, h.signBytes(h.signatures[1]), crafted))
	_, found := h.findInvalidSignature(members)
	require.False(t, found)
}
