package node

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// After a change of settings, a node sometimes does not answer RPC for a long time. Either it hangs, or it is only
// loading or migrating a large database. This file tells the two cases apart by the use of CPU and disk, so that the
// settings are rolled back only if the node hangs, or if waiting longer would get its validator jailed.

const (
	// usageSampleInterval is the interval at which the CPU and disk usage of a starting chain binary is measured.
	usageSampleInterval = 2 * time.Second
	// jailDeadlineQueryInterval is the time between two requests for the height at which the validator would be jailed.
	// The requests end once a peer has answered.
	jailDeadlineQueryInterval = 30 * time.Second
	// idleTimeout is the additional time for which a starting chain binary is allowed to be idle, if its validator is
	// known to be in no danger of being jailed. The pod cannot read the user's limit for a restart
	// (spec.safety.restartSeconds of the ValidatorNetwork), so this value equals Rollcall's timeout for an upgrade.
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
	// jailDeadline is the height of the last block that the validator can miss without being jailed, or 0 if that is
	// unknown.
	jailDeadline int64
}

// deservesMoreStartupTime reports whether a chain binary whose RPC has not answered within timeout is allowed more time. The
// binary gets more time until it has used neither the CPU nor the disk for timeout, or for timeout plus idleTimeout if
// the jail deadline is known. Even a busy binary must stop early enough that a restart with the previous settings
// finishes before the validator is jailed.
func (p *progress) deservesMoreStartupTime(timeout time.Duration) bool {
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
	raw, _ := os.ReadFile(filepath.Join(m.settings.config.SecretsDir, publicKeyEntry)) // after a read error, ParsePublic fails
	public, err := keys.ParsePublic(raw)
	if err != nil {
		return ""
	}
	return keys.Address(public)
}

// jailDeadline returns the height of the last block that a validator can miss without being jailed, assuming that it
// signs no further block. It returns 0 if no synced peer reports the validator's missed blocks.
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
