package comet

import (
	"encoding/binary"
	"slices"

	"github.com/hdevalence/ed25519consensus"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// precommit is the type of the votes that make a commit.
const precommit = 2

// maxVoteSize is enough for a vote with the longest chain ID.
const maxVoteSize = 176

// Protobuf field numbers of the messages in a vote.
const (
	// tendermint.types.CanonicalVote
	fieldVoteType      = 1
	fieldVoteHeight    = 2 // sfixed64
	fieldVoteRound     = 3 // sfixed64
	fieldVoteBlockID   = 4
	fieldVoteTimestamp = 5
	fieldVoteChainID   = 6

	// tendermint.types.CanonicalBlockID
	fieldBlockIDHash  = 1
	fieldBlockIDParts = 2

	// tendermint.types.CanonicalPartSetHeader
	fieldPartsTotal = 1
	fieldPartsHash  = 2

	// google.protobuf.Timestamp
	fieldSeconds = 1
	fieldNanos   = 2
)

// signBytes returns the bytes that a validator signed for a commit: a length-prefixed CanonicalVote.
// A vote for nil has no block ID.
func (h signedHeader) signBytes(s signature) []byte {
	fixed := func(b []byte, n protowire.Number, v int64) []byte {
		if v == 0 {
			return b
		}
		return binary.LittleEndian.AppendUint64(protowire.AppendTag(b, n, protowire.Fixed64Type), uint64(v))
	}
	varint := func(b []byte, n protowire.Number, v uint64) []byte {
		if v == 0 {
			return b
		}
		return protowire.AppendVarint(protowire.AppendTag(b, n, protowire.VarintType), v)
	}
	embed := func(b []byte, n protowire.Number, v []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(b, n, protowire.BytesType), v)
	}
	vote := varint(make([]byte, 0, maxVoteSize), fieldVoteType, precommit)
	vote = fixed(vote, fieldVoteHeight, h.height)
	vote = fixed(vote, fieldVoteRound, int64(h.round))
	if s.vote == chain.ForBlock {
		parts := varint(nil, fieldPartsTotal, uint64(h.block.partsTotal))
		parts = embed(parts, fieldPartsHash, h.block.partsHash)
		block := embed(nil, fieldBlockIDHash, h.block.hash)
		block = embed(block, fieldBlockIDParts, parts)
		vote = embed(vote, fieldVoteBlockID, block)
	}
	stamp := varint(nil, fieldSeconds, uint64(s.time.Unix()))
	stamp = varint(stamp, fieldNanos, uint64(s.time.Nanosecond()))
	vote = embed(vote, fieldVoteTimestamp, stamp)
	vote = embed(vote, fieldVoteChainID, []byte(h.chainID))
	return protowire.AppendBytes(nil, vote)
}

// batchSize is how many signatures are verified together, which halves the CPU time. A larger batch
// only takes more memory.
const batchSize = 32

// invalidSignature returns the address of the first member whose Ed25519 signature is invalid.
//
// It applies the rules of ZIP-215, as CometBFT does. crypto/ed25519 is stricter: any validator could
// craft a signature that the chain accepts, but that crypto/ed25519 rejects.
func (h signedHeader) invalidSignature(members []member) (address string, found bool) {
	var signers []int
	for i, s := range h.signatures {
		if s.vote != chain.Absent && members[i].keyType == keyEd25519 {
			signers = append(signers, i)
		}
	}
	for batch := range slices.Chunk(signers, batchSize) {
		verifier := ed25519consensus.NewPreallocatedBatchVerifier(len(batch))
		for _, i := range batch {
			verifier.Add(members[i].PubKey, h.signBytes(h.signatures[i]), h.signatures[i].bytes)
		}
		if verifier.Verify() {
			continue
		}
		for _, i := range batch {
			if s := h.signatures[i]; !ed25519consensus.Verify(members[i].PubKey, h.signBytes(s), s.bytes) {
				return s.address, true
			}
		}
	}
	return "", false
}
