package chain

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain/halt"
)

// paceBlocks is the number of recent blocks from which the interval is computed.
const paceBlocks = 10

// Phase is where a node stands between two blocks.
type Phase int

// The phases.
const (
	Deciding Phase = iota // on the next block; of a chain that has halted, for ever
	Pausing               // has the last block, and waits as long as it is set to before the next
	Idle                  // makes the next block as soon as there is a transaction
)

// Phased is an Observer whose nodes tell their phase.
type Phased interface {
	Phase(ctx context.Context, e Endpoint) (Phase, error)
}

// Interval is the average time that the last blocks below height took, as a node tells
// it; 0 if it doesn't.
func Interval(ctx context.Context, o Observer, e Endpoint, height int64) time.Duration {
	to := height - 1 // the commit of the latest block is the node's own view
	from := max(1, to-paceBlocks+1)
	if to <= from {
		return 0
	}
	ks, err := o.Commits(ctx, e, from, to)
	if p := (Pruned{}); errors.As(err, &p) && p.Lowest > from && p.Lowest < to { // it has just been synced
		ks, err = o.Commits(ctx, e, p.Lowest, to)
	}
	if err != nil {
		return 0
	}
	return Pace(ks)
}

// Pace is the average time between blocks that follow one another; 0 when they are too few.
// A chain's first one doesn't count: it has the time of the genesis, which may be long before.
// Neither does a single halt, after which every deadline would seem many times further away.
func Pace(ks []Commit) time.Duration {
	if len(ks) > 0 && ks[0].Height == 1 {
		ks = ks[1:]
	}
	if len(ks) < 2 {
		return 0
	}
	total, gaps := ks[len(ks)-1].Time.Sub(ks[0].Time), len(ks)-1
	var longest time.Duration
	for i := range gaps {
		longest = max(longest, ks[i+1].Time.Sub(ks[i].Time))
	}
	if gaps > 1 {
		if usual := (total - longest) / time.Duration(gaps-1); longest > halt.Suspected.After(usual, true) {
			return usual
		}
	}
	return total / time.Duration(gaps)
}

// Gaps returns the times between consecutive blocks.
func Gaps(commits []Commit) (gaps []time.Duration) {
	for i := 1; i < len(commits); i++ {
		if previous := commits[i-1]; previous.Height > 1 { // the first block has the genesis time
			gaps = append(gaps, commits[i].Time.Sub(previous.Time))
		}
	}
	return gaps
}

// MedianInterval is the median time between the last blocks. Unlike the average, it is not
// raised by an earlier halt among them.
func MedianInterval(commits []Commit) time.Duration {
	gaps := Gaps(commits)
	if len(gaps) == 0 {
		return 0
	}
	slices.Sort(gaps)
	return gaps[(len(gaps)-1)/2]
}

// HaltDetector detects a suspected halt (see halt.Suspected) from the heights that this process reads,
// and its own clock. The zero value counts from the first height.
type HaltDetector struct {
	first, height int64
	since         time.Time // of the last sign that the chain works
	interval      time.Duration
	asked         int64 // height for which the interval is known
	idle          bool
}

// NewHaltDetector returns a HaltDetector that counts from now, also when no node ever answers.
func NewHaltDetector(now time.Time) HaltDetector { return HaltDetector{since: now} }

// Observe takes a height that was read now.
func (s *HaltDetector) Observe(height int64, now time.Time) {
	if s.first == 0 {
		s.first = height
	}
	if height > s.height {
		s.height, s.since, s.idle = height, now, false
	}
}

// Height is the highest that was seen.
func (s *HaltDetector) Height() int64 { return s.height }

// Blocks is how many blocks came since the first look.
func (s *HaltDetector) Blocks() int64 { return s.height - s.first }

// Idle reports whether the chain stands because it waits for a transaction.
func (s *HaltDetector) Idle() bool { return s.idle }

// Waited is how long there has been no sign that the chain works.
func (s *HaltDetector) Waited(now time.Time) time.Duration { return now.Sub(s.since) }

// Halted reports whether no block is to be expected: for ten block times, and for least,
// there was none, and no node was pausing before the next one. Then the chain has halted,
// unless it is Idle. least is 0 for the shortest time that means anything. The node e,
// which must not be catching up, is asked only when there was no block for so long.
func (s *HaltDetector) Halted(ctx context.Context, o Observer, e Endpoint, least time.Duration) bool {
	phased, tells := o.(Phased)
	if least == 0 {
		least = halt.Suspected.Floor(tells)
	}
	if s.since.IsZero() || s.Waited(time.Now()) < least {
		return false
	}
	if tells {
		p, err := phased.Phase(ctx, e)
		if s.idle = err == nil && p == Idle; s.idle {
			return true
		}
		if err == nil && p == Pausing {
			s.since = time.Now()
			return false
		}
	}
	if s.asked != s.height {
		s.interval = Interval(ctx, o, e, s.height)
		if s.interval > 0 {
			s.asked = s.height
		}
	}
	return s.Waited(time.Now()) >= halt.Suspected.Blocks(s.interval)
}
