package handover

import (
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

// voteTracker counts the blocks for which a consensus key has not voted since its previous signer stopped. A new signer
// must wait for enough such blocks, because otherwise the key could double-sign.
type voteTracker struct {
	signerGoneHeight int64 // the height at which the signer was first seen to be gone
	lastVoteHeight   int64 // the last block that the key voted for
	lastUnreadHeight int64 // the last commit that was skipped between two polls; it might contain a vote
	lastReadHeight   int64 // the last commit that was read
	// signerGoneTime is the time at which the signer was first seen to be gone. It is set only if the commits come from
	// chain nodes that are not validators of this network, and that might therefore lag behind the chain.
	signerGoneTime time.Time
}

// adjustForLag raises signerGoneHeight to the last block that was produced before the signer stopped.
//
// Suppose that the signer stops at block 110, while the queried chain node lags and reports height 100. The signer's
// legitimate votes in blocks 101 to 110 then appear after it is gone, and would be mistaken for those of a second
// signer. The times of those blocks show that they were produced before the stop.
func (t *voteTracker) adjustForLag(commits []chain.Commit, height int64, now time.Time) {
	if t.signerGoneHeight == 0 {
		t.signerGoneHeight, t.signerGoneTime = height, now
	}
	for _, commit := range commits {
		if !commit.Time.IsZero() && commit.Time.Before(t.signerGoneTime) {
			t.signerGoneHeight = max(t.signerGoneHeight, commit.Height)
		}
	}
}

// mightBeLagging reports whether the queried chain nodes might still lack blocks that the previous signer has signed.
func (t *voteTracker) mightBeLagging() bool {
	return !t.signerGoneTime.IsZero() && t.lastReadHeight <= t.signerGoneHeight+plan.MaxLateSignatureBlocks
}

// observe searches the latest commits for votes of the key with the given address. height is the chain's current
// height.
func (t *voteTracker) observe(commits []chain.Commit, address string, height int64) {
	if t.signerGoneHeight == 0 {
		t.signerGoneHeight = height
	}
	for _, commit := range commits {
		if commit.Height <= t.lastReadHeight {
			continue
		}
		if commit.Height > t.lastReadHeight+1 {
			t.lastUnreadHeight = commit.Height - 1
		}
		t.lastReadHeight = commit.Height
		if commit.Voted(address) {
			t.lastVoteHeight = commit.Height
		}
	}
}

// blocksWithoutVote returns the number of consecutive blocks that are known to have no vote of the key.
func (t *voteTracker) blocksWithoutVote() int {
	return int(t.lastReadHeight - max(t.lastVoteHeight, t.lastUnreadHeight))
}

// votedAfterStop reports whether the key has voted although its previous signer is gone. The signer's last votes may
// appear up to plan.MaxLateSignatureBlocks blocks after it was seen to be gone.
func (t *voteTracker) votedAfterStop() bool {
	return t.lastVoteHeight > t.signerGoneHeight+plan.MaxLateSignatureBlocks
}
