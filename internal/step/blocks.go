package step

import (
	"context"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// blockPoll is how often a node is asked whether there is a new block.
const blockPoll = 200 * time.Millisecond

// Follow looks at the chain's blocks until ctx ends, for the steps that come next in
// this process or pod, if any do.
func (s *Session) Follow(ctx context.Context) {
	if s.passed != nil {
		s.Pulse(ctx)
	}
}

// Pulse is the chain's blocks, as somebody sees them who waits for one.
type Pulse struct {
	// made has something in it when there is a new block. It only wakes whoever waits: the
	// node that is asked may be behind, or not answer.
	made   chan struct{}
	passed *passed

	mu       sync.Mutex
	blocks   int64
	counted  int64 // the highest block among them
	interval time.Duration
	stands   bool
	idle     bool
	heard    time.Time // when a node answered last
}

// Blocks is how many blocks were produced so far.
func (p *Pulse) Blocks() int64 { return read(p, func() int64 { return p.blocks }) }

// Interval is how long the last block took; 0 until one came.
func (p *Pulse) Interval() time.Duration { return read(p, func() time.Duration { return p.interval }) }

// HaltSuspected reports whether the chain has passed halt.Suspected. Only a census confirms a halt.
func (p *Pulse) HaltSuspected() bool { return read(p, func() bool { return p.stands && !p.idle }) }

// Idle reports whether the chain makes blocks only for transactions, and has none.
func (p *Pulse) Idle() bool { return read(p, func() bool { return p.stands && p.idle }) }

// unheardFor is after how long without an answer from any node none is to be expected.
const unheardFor = time.Minute

// idleFor is after how long without a block a chain that waits for a transaction is
// idle, however long its blocks took before.
const idleFor = 2 * time.Minute

// Ended reports whether no further block is expected, or no node responds that would report one.
func (p *Pulse) Ended() bool {
	return read(p, func() bool { return p.stands || time.Since(p.heard) > unheardFor })
}

func read[T any](p *Pulse, field func() T) T {
	p.mu.Lock()
	defer p.mu.Unlock()
	return field()
}

// Pulse looks at the chain's blocks until ctx ends.
func (s *Session) Pulse(ctx context.Context) *Pulse {
	p := &Pulse{made: make(chan struct{}, 1), heard: time.Now(), passed: s.passed}
	go p.feel(ctx, s.Adapter)
	return p
}

// told is what a node said last.
type told struct {
	chain.Node
	at time.Time
}

func (p *Pulse) feel(ctx context.Context, a chain.Adapter) {
	seen, nodes, last := chain.NewHaltDetector(time.Now()), a.Endpoints(), map[chain.Endpoint]told{}
	for i := 0; ctx.Err() == nil; {
		start := time.Now()
		e := nodes[i%len(nodes)]
		switch n, err := a.Node(ctx, e); {
		case err != nil || n.CatchingUp: // then its blocks are old ones
			delete(last, e)
			i++
		default:
			seen.Observe(n.Height, time.Now())
			stands := seen.Halted(ctx, a, e, 0) // may ask the node
			if stands && seen.Idle() && seen.Waited(time.Now()) < idleFor {
				// Some chains make an empty block after a longer pause.
				stands = seen.Waited(time.Now()) >= 2*chain.Interval(ctx, a, e, n.Height)
			}
			// Only a node's own word counts: another one may be just further ahead.
			before, ok := last[e]
			if ok && before.Height > 0 && n.Height > before.Height {
				p.note(before, n)
			}
			if n.Height >= before.Height {
				last[e] = told{n, start}
			}
			p.mu.Lock()
			p.stands, p.idle, p.heard = stands, seen.Idle(), time.Now()
			p.mu.Unlock()
			if seen.Waited(time.Now()) > max(passedWithin, 2*p.Interval()) {
				i++ // it may be the only one that stands still
			}
		}
		select {
		case <-ctx.Done():
		// Some chains are asked by a program of their own, which costs more.
		case <-time.After(max(blockPoll, 4*time.Since(start), p.Interval()/100)):
		}
	}
}

// credibleInterval is the longest block interval that one pair of blocks can show. Their times may span
// a halt, or begin at the genesis or the Unix epoch, and polls would then pause for days.
const credibleInterval = time.Minute

// note takes the blocks that a node has made since it was asked before.
func (p *Pulse) note(before told, n chain.Node) {
	blocks := n.Height - before.Height
	interval := min(n.BlockTime.Sub(before.BlockTime)/time.Duration(blocks), max(credibleInterval, 2*p.Interval()))
	p.passed.note(before.Height, before.at, interval)
	p.mu.Lock()
	// The nodes take turns, and each reports the blocks that the others have reported since.
	p.blocks += max(0, n.Height-max(before.Height, p.counted))
	p.counted, p.interval = max(p.counted, n.Height), interval
	p.mu.Unlock()
	select {
	case p.made <- struct{}{}:
	default: // a wake-up is on its way already
	}
}
