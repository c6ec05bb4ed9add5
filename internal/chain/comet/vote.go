package comet

import (
	"encoding/binary"
	"slices"

	"github.com/hdevalence/ed25519consensus"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// This file verifies the signatures of a commit. It rebuilds the bytes that each validator has signed, as CometBFT
// encodes them.

// precommitVoteType is the type of the votes that make a commit.
const precommitVoteType = 2

// maxVoteSize is the size in bytes of the buffer for an encoded vote. It is enough even for the longest chain ID.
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
func (h signedHeader) signBytes(commitSig commitSignature) []byte {
	appendFixed64 := func(buf []byte, field protowire.Number, value int64) []byte {
		if value == 0 {
			return buf
		}
		return binary.LittleEndian.AppendUint64(protowire.AppendTag(buf, field, protowire.Fixed64Type), uint64(value))
	}
	appendVarint := func(buf []byte, field protowire.Number, value uint64) []byte {
		if value == 0 {
			return buf
		}
		return protowire.AppendVarint(protowire.AppendTag(buf, field, protowire.VarintType), value)
	}
	appendEmbedded := func(buf []byte, field protowire.Number, value []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(buf, field, protowire.BytesType), value)
	}
	vote := appendVarint(make([]byte, 0, maxVoteSize), fieldVoteType, precommitVoteType)
	vote = appendFixed64(vote, fieldVoteHeight, h.height)
	vote = appendFixed64(vote, fieldVoteRound, int64(h.round))
	if commitSig.vote == chain.VoteForBlock {
		parts := appendVarint(nil, fieldPartsTotal, uint64(h.block.partsTotal))
		parts = appendEmbedded(parts, fieldPartsHash, h.block.partsHash)
		block := appendEmbedded(nil, fieldBlockIDHash, h.block.hash)
		block = appendEmbedded(block, fieldBlockIDParts, parts)
		vote = appendEmbedded(vote, fieldVoteBlockID, block)
	}
	timestamp := appendVarint(nil, fieldSeconds, uint64(commitSig.time.Unix()))
	timestamp = appendVarint(timestamp, fieldNanos, uint64(commitSig.time.Nanosecond()))
	vote = appendEmbedded(vote, fieldVoteTimestamp, timestamp)
	vote = appendEmbedded(vote, fieldVoteChainID, []byte(h.chainID))
	return protowire.AppendBytes(nil, vote)
}

// verifyBatchSize is how many signatures are verified together, which halves the CPU time. A larger batch
// only takes more memory.
const verifyBatchSize = 32

// findInvalidSignature returns the address of the first validator whose Ed25519 signature is invalid.
//
// It applies the rules of ZIP-215, as CometBFT does. crypto/ed25519 is stricter: any validator could craft a signature
// that the chain accepts, but that crypto/ed25519 rejects, and so make valid commits look invalid to Rollcall.
func (h signedHeader) findInvalidSignature(members []typedMember) (address string, found bool) {
	var signers []int
	for i, commitSig := range h.signatures {
		if commitSig.vote != chain.VoteAbsent && members[i].keyType == keyEd25519 {
			signers = append(signers, i)
		}
	}
	for batch := range slices.Chunk(signers, verifyBatchSize) {
		verifier := ed25519consensus.NewPreallocatedBatchVerifier(len(batch))
		for _, i := range batch {
			verifier.Add(members[i].PubKey, h.signBytes(h.signatures[i]), h.signatures[i].bytes)
		}
		if verifier.Verify() {
			continue
		}
		for _, i := range batch {
			if commitSig := h.signatures[i]; !ed25519consensus.Verify(members[i].PubKey, h.signBytes(commitSig), commitSig.bytes) {
				return commitSig.address, true
			}
		}
	}
	return "", false
}
