package node

import (
	"fmt"
	"time"

	chains "github.com/rollcall-dev/rollcall/internal/chain"
)

const (
	// syncedLag is how many blocks a node may be behind its peers while it proves its settings,
	// and provenBlocks how many it must commit like that.
	syncedLag    = 2
	provenBlocks = 3
	// trialBlocks replaces provenBlocks for changed settings, whose proof overwrites those that worked.
	// A node that is far slower than its chain stays within syncedLag for its first few blocks.
	trialBlocks = 10
	// A node is not ready once it has been more than maxLag blocks behind for lagPatience.
	maxLag      = 5
	lagPatience = 3 * time.Second
	// A node has stalled when it has made no progress for both stallTime and stallBlocks of its
	// peers. With the restart that follows, that fits into 60 missed blocks of one second.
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

// progress judges a node by its samples.
type progress struct {
	started time.Time
	// usualStartup is how long the node took to answer RPC the last time, and startup this time.
	usualStartup, startup time.Duration
	latest                sample
	// height is the node's highest block.
	height int64
	// advanced is the sample at which the node last gained on its peers or was level with them,
	// and lag how far behind it was then.
	advanced sample
	lag      int64
	// syncedAt is the height since which the node is level with its peers; 0 when it is not.
	syncedAt int64
	// behindSince is zero while the node is at most maxLag blocks behind.
	behindSince time.Time
	start       start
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
	if first || unmeasured || lag <= syncedLag || lag < p.lag || s.own.CatchingUp && s.own.Height > p.height {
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

// followed reports whether the node has been level with its peers for a number of blocks.
func (p *progress) followed(blocks int64) bool {
	return p.syncedAt > 0 && p.height >= p.syncedAt+blocks
}

// behind returns why the node is too far behind its peers to be ready; empty if it is not.
func (p *progress) behind() string {
	if p.behindSince.IsZero() || p.latest.at.Sub(p.behindSince) < lagPatience {
		return ""
	}
	return fmt.Sprintf("at height %d, behind its peers at height %d", p.height, p.latest.head)
}

// stalled returns how the node has failed to follow its advancing peers; empty if it has not.
func (p *progress) stalled() string {
	limit, how := stallTime, fmt.Sprintf("the node did not catch up from height %d", p.height)
	if p.startup == 0 {
		limit, how = limit+startupFactor*p.usualStartup, "the node's RPC did not answer"
	}
	if p.advanced.head == 0 || p.latest.head-p.advanced.head < stallBlocks || p.latest.at.Sub(p.advanced.at) < limit {
		return ""
	}
	if p.startup == 0 && p.stillStarting(limit) {
		return ""
	}
	return fmt.Sprintf("%s while its peers advanced from height %d to %d", how, p.advanced.head, p.latest.head)
}
