package step

import (
	"context"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// This file monitors a chain's block production in the background. A wait uses it to poll after each new block, and to
// measure its timeout in blocks.

// blockPollInterval is the shortest time between two polls for a new block.
const blockPollInterval = 200 * time.Millisecond

// TrackHeightForNextStep polls the chain's height in the background until ctx ends, so that the next step in this process or pod need
// not wait for a block. It does nothing for a step that runs alone.
func (s *Session) TrackHeightForNextStep(ctx context.Context) {
	if s.recentHeight != nil {
		s.MonitorBlocks(ctx)
	}
}

// BlockMonitor tracks the chain's block production during a wait.
type BlockMonitor struct {
	// newBlock signals a new block. It is only a wake-up: the polled node may lag or not respond.
	newBlock     chan struct{}
	recentHeight *recentHeight

	mu            sync.Mutex
	blocks        int64 // the number of blocks produced since the polling began
	countedHeight int64 // the highest height that has been counted in blocks
	interval      time.Duration
	stopped       bool      // no further block is expected
	idle          bool      // the chain waits for a transaction
	lastResponse  time.Time // when any chain node last responded
}

// BlockCount returns the number of blocks produced since the polling began.
func (p *BlockMonitor) BlockCount() int64 { return readLocked(p, func() int64 { return p.blocks }) }

// Interval returns how long the last block took, or 0 before the first new block.
func (p *BlockMonitor) Interval() time.Duration {
	return readLocked(p, func() time.Duration { return p.interval })
}

// IsHaltSuspected reports whether no block has been produced for much longer than usual. That is only a suspicion,
// because one chain node is queried at a time. To confirm a halt, a caller must query every node.
func (p *BlockMonitor) IsHaltSuspected() bool {
	return readLocked(p, func() bool { return p.stopped && !p.idle })
}

// IsRetiredOrSkipped reports whether the chain produces blocks only for transactions, and is waiting for a transaction.
func (p *BlockMonitor) IsIdle() bool {
	return readLocked(p, func() bool { return p.stopped && p.idle })
}

// unreachableAfter is the time without a response from any node after which a wait expects no more blocks.
const unreachableAfter = time.Minute

// idleAfter is the time without a block after which a chain that waits for a transaction counts as idle, regardless of
// its earlier block interval.
const idleAfter = 2 * time.Minute

// ExpectsNoMoreBlocks reports whether no further block is expected, or no node responds that would report one.
func (p *BlockMonitor) ExpectsNoMoreBlocks() bool {
	return readLocked(p, func() bool { return p.stopped || time.Since(p.lastResponse) > unreachableAfter })
}

func readLocked[T any](p *BlockMonitor, field func() T) T {
	p.mu.Lock()
	defer p.mu.Unlock()
	return field()
}

// MonitorBlocks polls the chain's height in the background until ctx ends.
func (s *Session) MonitorBlocks(ctx context.Context) *BlockMonitor {
	monitor := &BlockMonitor{newBlock: make(chan struct{}, 1), lastResponse: time.Now(), recentHeight: s.recentHeight}
	go monitor.poll(ctx, s.Adapter)
	return monitor
}

// nodeSample is a node's status and the time of the request for it.
type nodeSample struct {
	chain.Node
	at time.Time
}

// poll queries one node at a time. It switches to the next node after an error, or when blocks are overdue.
func (p *BlockMonitor) poll(ctx context.Context, adapter chain.Adapter) {
	detector, endpoints, lastSample := chain.NewHaltDetector(time.Now()), adapter.Endpoints(), map[chain.Endpoint]nodeSample{}
	for i := 0; ctx.Err() == nil; {
		start := time.Now()
		endpoint := endpoints[i%len(endpoints)]
		switch node, err := adapter.Node(ctx, endpoint); {
		case err != nil || node.CatchingUp: // a syncing node reports old blocks
			delete(lastSample, endpoint)
			i++
		default:
			detector.Observe(node.Height, time.Now())
			stopped := detector.IsHalted(ctx, adapter, endpoint, 0) // may query the node
			if stopped && detector.IsIdle() && detector.TimeSinceProgress(time.Now()) < idleAfter {
				// Some chains make an empty block after a longer pause.
				stopped = detector.TimeSinceProgress(time.Now()) >= 2*chain.QueryBlockInterval(ctx, adapter, endpoint, node.Height)
			}
			// Compare only two samples of the same node: another node may be ahead without any new block.
			previous, ok := lastSample[endpoint]
			if ok && previous.Height > 0 && node.Height > previous.Height {
				p.countNewBlocks(previous, node)
			}
			if node.Height >= previous.Height {
				lastSample[endpoint] = nodeSample{node, start}
			}
			p.mu.Lock()
			p.stopped, p.idle, p.lastResponse = stopped, detector.IsIdle(), time.Now()
			p.mu.Unlock()
			if detector.TimeSinceProgress(time.Now()) > max(recentHeightTTL, 2*p.Interval()) {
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

// maxPlausibleInterval bounds the block interval that is computed from one pair of blocks. Their timestamps may span a
// halt, or begin at the genesis or the Unix epoch, and polls would then pause for days.
const maxPlausibleInterval = time.Minute

// countNewBlocks counts the blocks that a node has committed since its previous sample.
func (p *BlockMonitor) countNewBlocks(previous nodeSample, node chain.Node) {
	blocks := node.Height - previous.Height
	interval := min(node.BlockTime.Sub(previous.BlockTime)/time.Duration(blocks), max(maxPlausibleInterval, 2*p.Interval()))
	p.recentHeight.record(previous.Height, previous.at, interval)
	p.mu.Lock()
	// After a switch of nodes, do not count the blocks that another node has already reported.
	p.blocks += max(0, node.Height-max(previous.Height, p.countedHeight))
	p.countedHeight, p.interval = max(p.countedHeight, node.Height), interval
	p.mu.Unlock()
	select {
	case p.newBlock <- struct{}{}:
	default: // a signal is already pending
	}
}
