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

// TrackHeightForNextStep polls the chain's height in the background until ctx ends, so that the next step in this
// process or pod need not wait for a block. That step can instead compare the current height with the recorded height,
// to see that the chain is running. The method does nothing if no other step shares the process or pod.
func (s *Session) TrackHeightForNextStep(ctx context.Context) {
	if s.recentHeight != nil {
		s.MonitorBlocks(ctx)
	}
}

// BlockMonitor tracks the chain's block production during a wait.
type BlockMonitor struct {
	// newBlock signals a new block. The signal is only a hint to check again: it can be late or missing, because the
	// polled node might lag or not respond.
	newBlock     chan struct{}
	recentHeight *recentHeight

	mu            sync.Mutex
	blocks        int64         // the number of blocks produced since the polling began
	countedHeight int64         // the highest height that the field blocks includes
	interval      time.Duration // how long the last block took
	stopped       bool          // no further block is expected
	idle          bool          // the chain waits for a transaction
	lastResponse  time.Time     // when any chain node last responded
}

// BlockCount returns the number of blocks produced since the polling began.
func (m *BlockMonitor) BlockCount() int64 { return readLocked(m, func() int64 { return m.blocks }) }

// Interval returns how long the last block took, or 0 before the first new block.
func (m *BlockMonitor) Interval() time.Duration {
	return readLocked(m, func() time.Duration { return m.interval })
}

// IsHaltSuspected reports whether no block has been produced for much longer than usual. That is only a suspicion,
// because one chain node is queried at a time. To confirm a halt, a caller must query every node.
func (m *BlockMonitor) IsHaltSuspected() bool {
	return readLocked(m, func() bool { return m.stopped && !m.idle })
}

// IsIdle reports whether the chain produces blocks only for transactions, and is waiting for a transaction.
func (m *BlockMonitor) IsIdle() bool {
	return readLocked(m, func() bool { return m.stopped && m.idle })
}

// unreachableAfter is the time without a response from any node after which a wait expects no more blocks.
const unreachableAfter = time.Minute

// idleAfter is the time without a block after which a chain that waits for a transaction counts as idle, regardless of
// its earlier block interval.
const idleAfter = 2 * time.Minute

// ExpectsNoMoreBlocks reports whether the chain seems to be halted or idle, or no node has responded for
// unreachableAfter.
func (m *BlockMonitor) ExpectsNoMoreBlocks() bool {
	return readLocked(m, func() bool { return m.stopped || time.Since(m.lastResponse) > unreachableAfter })
}

func readLocked[T any](m *BlockMonitor, field func() T) T {
	m.mu.Lock()
	defer m.mu.Unlock()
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
func (m *BlockMonitor) poll(ctx context.Context, adapter chain.Adapter) {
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
				// Some chains that wait for transactions still produce an empty block now and then. Expect such a block
				// until twice the usual interval has passed.
				stopped = detector.TimeSinceProgress(time.Now()) >= 2*chain.QueryBlockInterval(ctx, adapter, endpoint, node.Height)
			}
			// Compare only two samples of the same node: another node may be ahead without any new block.
			previous, ok := lastSample[endpoint]
			if ok && previous.Height > 0 && node.Height > previous.Height {
				m.countNewBlocks(previous, node)
			}
			if node.Height >= previous.Height {
				lastSample[endpoint] = nodeSample{node, start}
			}
			m.mu.Lock()
			m.stopped, m.idle, m.lastResponse = stopped, detector.IsIdle(), time.Now()
			m.mu.Unlock()
			if detector.TimeSinceProgress(time.Now()) > max(recentHeightTTL, 2*m.Interval()) {
				i++ // try the next node, in case only this node is stuck
			}
		}
		select {
		case <-ctx.Done():
		// Poll less often if requests are slow, as with an adapter that starts a process for each.
		case <-time.After(max(blockPollInterval, 4*time.Since(start), m.Interval()/100)):
		}
	}
}

// maxPlausibleInterval bounds the block interval that is computed from one pair of blocks. The difference of their
// timestamps can be huge: the chain might have halted in between, or the first timestamp might be the genesis time or
// the Unix epoch. The delay between polls is a fraction of the interval, so an interval of years would delay the next
// poll by days.
const maxPlausibleInterval = time.Minute

// countNewBlocks counts the blocks that a node has committed since its previous sample.
func (m *BlockMonitor) countNewBlocks(previous nodeSample, node chain.Node) {
	blocks := node.Height - previous.Height
	interval := min(node.BlockTime.Sub(previous.BlockTime)/time.Duration(blocks), max(maxPlausibleInterval, 2*m.Interval()))
	m.recentHeight.record(previous.Height, previous.at, interval)
	m.mu.Lock()
	// After a switch of nodes, do not count the blocks that another node has already reported.
	m.blocks += max(0, node.Height-max(previous.Height, m.countedHeight))
	m.countedHeight, m.interval = max(m.countedHeight, node.Height), interval
	m.mu.Unlock()
	select {
	case m.newBlock <- struct{}{}:
	default: // a signal is already pending
	}
}
