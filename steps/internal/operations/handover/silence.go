package handover

import (
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

// silence counts the blocks for which a key has not voted since its previous signer stopped.
type silence struct {
	gone   int64 // the height at which the signer was first seen to be gone
	voted  int64 // the last block that the key voted for
	missed int64 // the last commit that was skipped, and so may contain a vote
	seen   int64 // the last commit that was read
	// goneAt is the time at which the signer was first seen to be gone. It is set only if the heights come from
	// witnesses, which are nodes other than this network's validators.
	goneAt time.Time
}

// discountLag raises gone to the last block that was produced before the signer stopped. A witness may lag behind
// the chain, and then reports the previous signer's legitimate votes late.
func (q *silence) discountLag(commits []chain.Commit, height int64, now time.Time) {
	if q.gone == 0 {
		q.gone, q.goneAt = height, now
	}
	for _, commit := range commits {
		if !commit.Time.IsZero() && commit.Time.Before(q.goneAt) {
			q.gone = max(q.gone, commit.Height)
		}
	}
}

// lagging reports whether the witnesses may still lack blocks that the previous signer has signed.
func (q *silence) lagging() bool { return !q.goneAt.IsZero() && q.seen <= q.gone+plan.MaxLate }

// observe processes the latest commits.
func (q *silence) observe(commits []chain.Commit, address string, height int64) {
	if q.gone == 0 {
		q.gone = height
	}
	for _, commit := range commits {
		if commit.Height <= q.seen {
			continue
		}
		if commit.Height > q.seen+1 {
			q.missed = commit.Height - 1
		}
		q.seen = commit.Height
		if commit.Voted(address) {
			q.voted = commit.Height
		}
	}
}

// blocks returns the number of consecutive blocks without a vote of the key.
func (q *silence) blocks() int { return int(q.seen - max(q.voted, q.missed)) }

// broken reports whether the key signs although its previous signer is gone.
func (q *silence) broken() bool { return q.voted > q.gone+plan.MaxLate }
