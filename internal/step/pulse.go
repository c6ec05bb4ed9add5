package step

import (
	"context"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// blockPollInterval is the shortest time between two polls for a new block.
const blockPollInterval = 200 * time.Millisecond

// Follow polls the chain's height in the background until ctx ends, so that the next step in this process or pod need
// not wait for a block. It does nothing for a step that runs alone.
func (s *Session) Follow(ctx context.Context) {
	if s.recentHeight != nil {
		s.Pulse(ctx)
	}
}

// Pulse tracks the chain's block production during a wait.
type Pulse struct {
	// newBlock signals a new block. It is only a wake-up: the polled node may lag or not respond.
	newBlock     chan struct{}
	recentHeight *recentHeight

	mu           sync.Mutex
	blocks       int64 // produced since the polling began
	counted      int64 // the highest height that blocks includes
	interval     time.Duration
	stopped      bool      // no further block is expected
	idle         bool      // the chain waits for a transaction
	lastResponse time.Time // of any node
}

// Blocks returns the number of blocks produced since the polling began.
func (p *Pulse) Blocks() int64 { return readLocked(p, func() int64 { return p.blocks }) }

// Interval returns how long the last block took, or 0 before the first new block.
func (p *Pulse) Interval() time.Duration {
	return readLocked(p, func() time.Duration { return p.interval })
}

// HaltSuspected reports whether blocks have stopped for longer than halt.Suspected allows. Only a census, which queries
// every node, confirms a halt.
func (p *Pulse) HaltSuspected() bool {
	return readLocked(p, func() bool { return p.stopped && !p.idle })
}

// Idle reports whether the chain makes blocks only for transactions, and has none.
func (p *Pulse) Idle() bool { return readLocked(p, func() bool { return p.stopped && p.idle }) }

// unreachableAfter is the time without a response from any node after which a wait expects no more blocks.
const unreachableAfter = time.Minute

// idleAfter is the time without a block after which a chain that waits for a transaction counts as idle, regardless of
// its earlier block interval.
const idleAfter = 2 * time.Minute

// Ended reports whether no further block is expected, or no node responds that would report one.
func (p *Pulse) Ended() bool {
	return readLocked(p, func() bool { return p.stopped || time.Since(p.lastResponse) > unreachableAfter })
}

func readLocked[T any](p *Pulse, field func() T) T {
	p.mu.Lock()
	defer p.mu.Unlock()
	return field()
}

// Pulse polls the chain's height in the background until ctx ends.
func (s *Session) Pulse(ctx context.Context) *Pulse {
	p := &Pulse{newBlock: make(chan struct{}, 1), lastResponse: time.Now(), recentHeight: s.recentHeight}
	go p.poll(ctx, s.Adapter)
	return p
}

// nodeSample is a node's status and the time of the request for it.
type nodeSample struct {
	chain.Node
	at time.Time
}

// poll queries one node at a time. It switches to the next node after an error, or when blocks are overdue.
func (p *Pulse) poll(ctx context.Context, a chain.Adapter) {
	detector, nodes, last := chain.NewHaltDetector(time.Now()), a.Endpoints(), map[chain.Endpoint]nodeSample{}
	for i := 0; ctx.Err() == nil; {
		start := time.Now()
		e := nodes[i%len(nodes)]
		switch n, err := a.Node(ctx, e); {
		case err != nil || n.CatchingUp: // a syncing node reports old blocks
			delete(last, e)
			i++
		default:
			detector.Observe(n.Height, time.Now())
			stopped := detector.Halted(ctx, a, e, 0) // may query the node
			if stopped && detector.Idle() && detector.Waited(time.Now()) < idleAfter {
				// Some chains make an empty block after a longer pause.
				stopped = detector.Waited(time.Now()) >= 2*chain.Interval(ctx, a, e, n.Height)
			}
			// Compare only two samples of the same node: another node may be ahead without any new block.
			before, ok := last[e]
			if ok && before.Height > 0 && n.Height > before.Height {
				p.record(before, n)
			}
			if n.Height >= before.Height {
				last[e] = nodeSample{n, start}
			}
			p.mu.Lock()
			p.stopped, p.idle, p.lastResponse = stopped, detector.Idle(), time.Now()
			p.mu.Unlock()
			if detector.Waited(time.Now()) > max(recentHeightTTL, 2*p.Interval()) {
				i++ // only this node may be stuck
			}
		}
		select {
		case <-ctx.Done():
		// Poll less often if requests are slow, as with an adapter that starts a process for each.
		case <-time.After(max(blockPollInterval, 4*time.Since(start), p.Interval()/100)):
		}
	}
}

// maxPlausibleInterval is the longest block interval that one pair of blocks can show. Their times may span
// a halt, or begin at the genesis or the Unix epoch, and polls would then pause for days.
const maxPlausibleInterval = time.Minute

// record counts the blocks that a node has committed since its previous sample.
func (p *Pulse) record(before nodeSample, n chain.Node) {
	blocks := n.Height - before.Height
	interval := min(n.BlockTime.Sub(before.BlockTime)/time.Duration(blocks), max(maxPlausibleInterval, 2*p.Interval()))
	p.recentHeight.record(before.Height, before.at, interval)
	p.mu.Lock()
	// After a switch of nodes, do not count the blocks that another node has already reported.
	p.blocks += max(0, n.Height-max(before.Height, p.counted))
	p.counted, p.interval = max(p.counted, n.Height), interval
	p.mu.Unlock()
	select {
	case p.newBlock <- struct{}{}:
	default: // a signal is already pending
	}
}
