package handover

import (
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

// silence follows the commits since the previous signer of a key is gone.
type silence struct {
	gone   int64 // the height when that was first seen
	voted  int64 // the last block that the key voted for
	missed int64 // the last commit that was not read
	seen   int64 // the last commit that was read
	// goneAt is the time when that was first seen, if only witnesses reported the height.
	goneAt time.Time
}

// discountLag moves gone up to the last block that was produced before the signer was gone. A
// witness may be behind, and then reports votes later that the previous signer has cast in time.
func (q *silence) discountLag(commits []chain.Commit, height int64, now time.Time) {
	if q.gone == 0 {
		q.gone, q.goneAt = height, now
	}
	for _, k := range commits {
		if !k.Time.IsZero() && k.Time.Before(q.goneAt) {
			q.gone = max(q.gone, k.Height)
		}
	}
}

// lagging reports whether the witnesses may still lack blocks that the previous signer has signed.
func (q *silence) lagging() bool { return !q.goneAt.IsZero() && q.seen <= q.gone+plan.MaxLate }

// observe takes in the latest commits.
func (q *silence) observe(commits []chain.Commit, address string, height int64) {
	if q.gone == 0 {
		q.gone = height
	}
	for _, k := range commits {
		if k.Height <= q.seen {
			continue
		}
		if k.Height > q.seen+1 {
			q.missed = k.Height - 1
		}
		if q.seen = k.Height; k.Voted(address) {
			q.voted = k.Height
		}
	}
}

// blocks is the number of blocks for which the key has been silent.
func (q *silence) blocks() int { return int(q.seen - max(q.voted, q.missed)) }

// broken reports whether the key signs although its previous signer is gone.
func (q *silence) broken() bool { return q.voted > q.gone+plan.MaxLate }
