package handover

import (
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

// voteTracker counts the blocks for which a consensus key has not voted since its previous signer stopped. A new signer
// may start only after enough such blocks, or the key could double-sign.
type silence struct {
	gone   int64 // the height at which the signer was first seen to be gone
	voted  int64 // the last block that the key voted for
	missed int64 // the last commit that fell between two polls; it may contain a vote
	seen   int64 // the last commit that was read
	// signerGoneTime is the time at which the signer was first seen to be gone. It is set only if the commits come from
	// chain nodes that are not validators of this network, and that may therefore lag behind the chain.
	goneAt time.Time
}

// adjustForLag raises signerGoneHeight to the last block that was produced before the signer stopped. A lagging chain
// node reports the previous signer's legitimate votes late, and those votes must not be mistaken for a second signer.
func (t *silence) discountLag(commits []chain.Commit, height int64, now time.Time) {
	if t.gone == 0 {
		t.gone, t.goneAt = height, now
	}
	for _, commit := range commits {
		if !commit.Time.IsZero() && commit.Time.Before(t.goneAt) {
			t.gone = max(t.gone, commit.Height)
		}
	}
}

// mayBeLagging reports whether the queried chain nodes may still lack blocks that the previous signer has signed.
func (t *silence) lagging() bool {
	return !t.goneAt.IsZero() && t.seen <= t.gone+plan.MaxLate
}

// observe searches the latest commits for votes of the key with the given address. height is the chain's current
// height.
func (t *silence) observe(commits []chain.Commit, address string, height int64) {
	if t.gone == 0 {
		t.gone = height
	}
	for _, commit := range commits {
		if commit.Height <= t.seen {
			continue
		}
		if commit.Height > t.seen+1 {
			t.missed = commit.Height - 1
		}
		t.seen = commit.Height
		if commit.Voted(address) {
			t.voted = commit.Height
		}
	}
}

// blocksWithoutVote returns the number of consecutive blocks that are known to have no vote of the key.
func (t *silence) blocks() int { return int(t.seen - max(t.voted, t.missed)) }

// votedAfterStop reports whether the key has voted although its previous signer is gone. The signer's last votes may
// appear up to plan.MaxLate blocks after it was seen to be gone.
func (t *silence) broken() bool { return t.voted > t.gone+plan.MaxLate }
