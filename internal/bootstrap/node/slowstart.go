package node

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// After a change of settings, a node that does not answer RPC for a long time may hang, or may only be loading or
// migrating a large database. This file tells the two cases apart by the use of CPU and disk, so that the settings are
// rolled back only if the node hangs, or if waiting longer would get its validator jailed.

const (
	// usageSampleInterval is the interval at which the CPU and disk usage of a starting chain binary is measured.
	usageSampleInterval = 2 * time.Second
	// jailDeadlineQueryInterval is the time between two requests for the height at which the validator would be jailed.
	// The requests end once a peer has answered.
	jailDeadlineQueryInterval = 30 * time.Second
	// idleTimeout is how long a starting chain binary may be idle while the validator is in no danger of being jailed.
	// The pod cannot read the user's own limit (spec.safety.restartSeconds of the ValidatorNetwork), so it uses the
	// timeout that Rollcall has for an upgrade.
	idleTimeout = time.Hour
	// settingsRollbackTime is how long it takes to restart with the previous settings: the stop of the chain binary, and
	// the kubelet's first back-off.
	settingsRollbackTime = stopTimeout + 10*time.Second
)

// startActivity describes a chain binary whose RPC has not answered yet. A binary that loads or migrates a large
// database commits no block, and often logs nothing.
type startActivity struct {
	// lastBusyAt is when the chain binary last used the CPU or the disk.
	lastBusyAt time.Time
	// jailDeadline is the last height that the validator may miss before it is jailed, or 0 if that is unknown.
	jailDeadline int64
}

// mayKeepStarting reports whether a chain binary whose RPC has not answered may continue after the normal timeout has
// passed. The binary may continue while it uses the CPU or the disk. It must stop early enough that a restart with the
// previous settings finishes before the validator is jailed.
func (p *progress) mayKeepStarting(timeout time.Duration) bool {
	if p.startActivity.jailDeadline > 0 {
		// Reserve as many blocks as the chain commits during a restart with the previous settings.
		blockTime := p.latest.takenAt.Sub(p.lastProgress.takenAt) / time.Duration(p.latest.peerHeight-p.lastProgress.peerHeight)
		reservedBlocks := max(stallBlocks, int64((settingsRollbackTime+2*p.previousStartupTime)/max(blockTime, time.Millisecond)))
		if p.latest.peerHeight+reservedBlocks >= p.startActivity.jailDeadline {
			return false
		}
		timeout += idleTimeout
	}
	idleSince := p.startedAt
	if p.startActivity.lastBusyAt.After(idleSince) {
		idleSince = p.startActivity.lastBusyAt
	}
	return p.latest.takenAt.Sub(idleSince) < timeout
}

// watchStartup updates progress.startActivity until the chain binary's RPC answers. It does nothing unless the settings
// have changed, because a slow start is stopped only to roll back changed settings.
func (m *monitor) watchStartup(ctx context.Context) {
	if !m.settings.hasChanged {
		return
	}
	var activity startActivity
	var queriedAt time.Time
	previousUsage := descendantsUsage(os.Getpid())
	for range ticks(ctx, usageSampleInterval) {
		usage := descendantsUsage(os.Getpid())
		if usage.isBusySince(previousUsage) {
			activity.lastBusyAt = time.Now()
		}
		previousUsage = usage
		if activity.jailDeadline == 0 && time.Since(queriedAt) >= jailDeadlineQueryInterval {
			queriedAt = time.Now()
			activity.jailDeadline = m.local.jailDeadline(ctx, m.signingAddress())
		}
		m.mu.Lock()
		m.progress.startActivity = activity
		answered := m.progress.startupTime > 0
		m.mu.Unlock()
		if answered {
			return
		}
	}
}

// signingAddress returns the node's consensus address; empty if it is unknown.
func (m *monitor) signingAddress() string {
	if !m.usesRemoteSigner {
		return m.local.address
	}
	raw, _ := os.ReadFile(filepath.Join(m.settings.config.SecretsDir, publicKeyEntry)) // the parser rejects an empty file
	public, err := keys.ParsePublic(raw)
	if err != nil {
		return ""
	}
	return keys.Address(public)
}

// jailDeadline returns the last height that a validator may miss before it is jailed, if it signs no further block.
// It returns 0 if no synced peer reports the validator's missed blocks.
func (n localNode) jailDeadline(ctx context.Context, address string) int64 {
	client := n.rpcClient()
	peers, _ := n.queryPeers(ctx, client) // without an answer the deadline is unknown
	for _, p := range peers {
		if p.CatchingUp {
			continue
		}
		if downtime, err := cosmos.DowntimeAt(ctx, client, p.rpc, address); err == nil {
			return p.Height + downtime.RemainingMisses()
		}
	}
	return 0
}
