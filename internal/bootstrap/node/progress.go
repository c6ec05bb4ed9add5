package node

import (
	"fmt"
	"time"

	chains "github.com/rollcall-dev/rollcall/internal/chain"
)

const (
	// syncedLag is how many blocks a node may be behind its peers and still count as in sync.
	syncedLag = 2
	// provenBlocks is for how many blocks a node must stay in sync to prove that its settings work.
	provenBlocks = 3
	// trialBlocks replaces provenBlocks for changed settings. They need a longer proof, because they then overwrite
	// the last working settings. A node that is far slower than its chain stays within syncedLag for its first few
	// blocks.
	trialBlocks = 10
	// A node is not ready once it has been more than maxLag blocks behind for lagGrace.
	maxLag   = 5
	lagGrace = 3 * time.Second
	// A node has stalled when it has made no progress for stallTime, and its peers have committed stallBlocks. At a
	// block time of one second, the stall and the following restart miss at most 60 blocks.
	stallTime   = 20 * time.Second
	stallBlocks = 20
	// Loading a large database shows no progress, so a node whose RPC has not answered yet gets
	// at least startupFactor times its previous startup time in addition.
	startupFactor = 4
)

// sample is one poll of the node and its peers.
type sample struct {
	at time.Time
	// own is nil when the node's RPC did not answer.
	own *chains.Node
	// head is the highest block of any peer; 0 when no peer has answered.
	head int64
}

// progress tracks, from a series of samples, whether a node keeps up with its peers.
type progress struct {
	started time.Time
	// usualStartup is how long the node took to answer RPC at its previous start. startup is that time for this
	// start, or 0 while the node has not answered.
	usualStartup, startup time.Duration
	latest                sample
	// height is the node's highest block.
	height int64
	// advanced is the last sample in which the node gained on its peers or was in sync. lag is how many blocks it
	// was behind in that sample.
	advanced sample
	lag      int64
	// syncedAt is the height since which the node has been in sync. It is 0 while the node is not in sync.
	syncedAt int64
	// behindSince is zero while the node is at most maxLag blocks behind.
	behindSince time.Time
	start       startActivity
}

func (p *progress) add(s sample) {
	p.latest = s
	unmeasured := p.advanced.head == 0
	if unmeasured { // peers' progress counts from their first answer
		p.advanced = s
	}
	if s.own == nil {
		return
	}
	lag, first := s.head-s.own.Height, p.startup == 0
	if first {
		p.startup = max(s.at.Sub(p.started), time.Millisecond)
	}
	gained := lag <= syncedLag || lag < p.lag
	blockSyncing := s.own.CatchingUp && s.own.Height > p.height
	madeProgress := gained || blockSyncing
	if first || unmeasured || madeProgress {
		p.advanced, p.lag = s, lag
	}
	p.height = max(p.height, s.own.Height)
	switch {
	case s.own.CatchingUp || lag > syncedLag:
		p.syncedAt = 0
	case p.syncedAt == 0:
		p.syncedAt = s.own.Height
	}
	switch {
	case lag <= maxLag:
		p.behindSince = time.Time{}
	case p.behindSince.IsZero():
		p.behindSince = s.at
	}
}

// stayedInSync reports whether the node has been in sync with its peers for a number of blocks.
func (p *progress) stayedInSync(blocks int64) bool {
	return p.syncedAt > 0 && p.height >= p.syncedAt+blocks
}

// behind returns why the node is too far behind its peers to be ready; empty if it is not.
func (p *progress) behind() string {
	if p.behindSince.IsZero() || p.latest.at.Sub(p.behindSince) < lagGrace {
		return ""
	}
	return fmt.Sprintf("at height %d, behind its peers at height %d", p.height, p.latest.head)
}

// stalled describes how the node has failed to keep up while its peers advanced. It is empty if the node has not
// stalled.
func (p *progress) stalled() string {
	limit, problem := stallTime, fmt.Sprintf("the node did not catch up from height %d", p.height)
	if p.startup == 0 {
		limit, problem = limit+startupFactor*p.usualStartup, "the node's RPC did not answer"
	}
	if p.advanced.head == 0 || p.latest.head-p.advanced.head < stallBlocks || p.latest.at.Sub(p.advanced.at) < limit {
		return ""
	}
	if p.startup == 0 && p.stillStarting(limit) {
		return ""
	}
	return fmt.Sprintf("%s while its peers advanced from height %d to %d", problem, p.advanced.head, p.latest.head)
}
