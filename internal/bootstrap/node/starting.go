package node

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

const (
	// workEvery is the interval at which a starting daemon's work is measured.
	workEvery = 2 * time.Second
	// deadlineEvery limits the requests for the jail deadline until a peer has reported it.
	deadlineEvery = 30 * time.Second
	// idlePatience is how long a starting daemon may do nothing measurable while jailing is far off.
	// The pod cannot read spec.safety.restartSeconds, so this is as long as an upgrade waits.
	idlePatience = time.Hour
	// fallbackTime covers the stop of the daemon and the kubelet's first back-off.
	fallbackTime = stopPatience + 10*time.Second
)

// start is what is known about a daemon whose RPC has not answered yet. Loading a large database
// or migrating it shows in no block and often in no log line.
type start struct {
	// worked is when the daemon last used the CPU or the disk.
	worked time.Time
	// jailedAt is the last height that the validator may miss; 0 if that is unknown.
	jailedAt int64
}

// stillStarting reports whether a daemon without RPC may continue beyond the limit that its previous
// start suggests. It may while it works, but only as long as a start with the previous settings would
// end before jailing.
func (p *progress) stillStarting(limit time.Duration) bool {
	if p.start.jailedAt > 0 {
		perBlock := p.latest.at.Sub(p.advanced.at) / time.Duration(p.latest.head-p.advanced.head)
		reserve := max(stallBlocks, int64((fallbackTime+2*p.usualStartup)/max(perBlock, time.Millisecond)))
		if p.latest.head+reserve >= p.start.jailedAt {
			return false
		}
		limit += idlePatience
	}
	idleSince := p.started
	if p.start.worked.After(idleSince) {
		idleSince = p.start.worked
	}
	return p.latest.at.Sub(idleSince) < limit
}

// watchStart keeps progress.start current until the daemon's RPC answers. Only a trial of changed
// settings needs it, because nothing else stops a starting daemon.
func (m *monitor) watchStart(ctx context.Context) {
	if !m.trial.changed {
		return
	}
	var s start
	var asked time.Time
	before := workOf(os.Getpid())
	for range ticks(ctx, workEvery) {
		now := workOf(os.Getpid())
		if now.exceeds(before) {
			s.worked = time.Now()
		}
		before = now
		if s.jailedAt == 0 && time.Since(asked) >= deadlineEvery {
			asked, s.jailedAt = time.Now(), m.peers.jailDeadline(ctx, m.signingAddress())
		}
		m.mu.Lock()
		m.progress.start = s
		answered := m.progress.startup > 0
		m.mu.Unlock()
		if answered {
			return
		}
	}
}

// signingAddress returns the node's consensus address; empty if it is unknown.
func (m *monitor) signingAddress() string {
	if !m.remote {
		return m.peers.address
	}
	raw, _ := os.ReadFile(filepath.Join(m.trial.c.Secrets, publicEntry)) // the parser rejects an empty file
	public, err := keys.ParsePublic(raw)
	if err != nil {
		return ""
	}
	return keys.Address(public)
}

// jailDeadline returns the last height that a key may miss if it signs no further block; 0 if no
// synced peer reports it.
func (s subject) jailDeadline(ctx context.Context, address string) int64 {
	client := s.client()
	peers, _ := s.survey(ctx, client) // without an answer the deadline is unknown
	for _, p := range peers {
		if p.CatchingUp {
			continue
		}
		if d, err := cosmos.DowntimeAt(ctx, client, p.rpc, address); err == nil {
			return p.Height + d.Left()
		}
	}
	return 0
}
