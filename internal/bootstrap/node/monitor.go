package node

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/resync"
	chains "github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

const (
	monitorEvery = 500 * time.Millisecond
	// peerEvery is the time between two requests to peers. A healthy node on a public chain waits publicEvery
	// instead, because public RPC nodes have quotas. That interval makes 2,700 requests a day.
	peerEvery   = 2 * time.Second
	publicEvery = 32 * time.Second
	// outdatedEvery limits how often a stalled node checks whether its data is too old to catch up.
	outdatedEvery = 10 * time.Second
)

// monitor polls a running node. It answers the readiness probe, and decides whether the node's settings and chain
// data work.
type monitor struct {
	rpc    chains.Endpoint
	local  localNode
	remote bool // a remote signer has the key
	trial  settingsTrial
	output logScanner
	log    *slog.Logger

	// Only run uses these fields until it has returned.
	restoring     *stateSync // the state sync in progress; nil once the node has a block
	verifying     *verification
	failure       error // why run has stopped the chain binary, unless the settings are the cause
	haltNoted     bool
	askedSiblings time.Time

	// unverified is true while the node may still roll back to the data that it had before a resync.
	unverified atomic.Bool

	mu       sync.Mutex
	progress progress
	head     int64  // highest block of any peer
	proven   bool   // the node has kept up with the chain, so its settings work
	stall    string // how the node has stalled with changed settings; empty if it has not
}

// run polls until ctx ends. It calls stop if the node stalls with changed settings that are not proven to work yet,
// or if the node cannot continue with its data.
func (m *monitor) run(ctx context.Context, stop func()) {
	client := comet.New(comet.WithTimeout(requestTimeout))
	var peers sync.WaitGroup
	defer peers.Wait()
	peers.Go(func() {
		m.followPeers(ctx, func(host string) (peer, error) { return statusOf(ctx, client, host, m.local.chainID) })
	})
	var symptomsAt int64 // the node's height when it logged a sign of failure
	for range ticks(ctx, monitorEvery) {
		seen := m.output.symptoms()
		s := sample{at: time.Now()}
		if n, err := client.Status(ctx, m.rpc); err == nil {
			s.own = &n
			switch {
			case seen.kind == nodelog.None && !seen.migrating: // nothing to clear
			case symptomsAt == 0:
				symptomsAt = n.Height
			case n.Height > symptomsAt+1:
				m.output.reset()
				symptomsAt = 0
			}
		}
		m.noteHalt(seen)
		m.failure = m.checkData(ctx, s, seen)
		if m.failure != nil || m.record(s, seen) || m.missedSigner(seen) {
			stop()
		}
	}
}

// missedSigner reports whether the chain binary has failed to start because its remote signer did not connect in
// time. Before Cosmos SDK 0.50, a binary whose start fails after 5 seconds neither logs the error nor exits, and a
// signer that connects later does not help.
func (m *monitor) missedSigner(seen symptoms) bool {
	timedOut := m.remote && seen.signer == nodelog.SignerMissed
	alreadyReported := seen.kind == nodelog.SignerMissing
	if !timedOut || alreadyReported || m.progress.startup > 0 {
		return false
	}
	m.log.Error(nodelog.SignerMissedMessage)
	m.output.scan(nodelog.SignerMissedMessage)
	return true
}

// checkData returns an error if the chain binary cannot continue with its chain data.
func (m *monitor) checkData(ctx context.Context, s sample, seen symptoms) error {
	c := m.trial.config
	if s.own != nil && s.own.ChainID != m.local.chainID { // CometBFT prefers the genesis in its database
		return fault.New(fault.Refused, "the chain data of %s belongs to chain %q, not to %q", c.Name, s.own.ChainID, m.local.chainID).
			Hint("replace the data: %s", remedy.Resync(c.Name))
	}
	if m.restoring != nil {
		done, err := m.restoring.observe(s, seen, c.Name)
		if done && m.restoring.optional != nil {
			m.verifying.afterOptionalSync(s.own.Earliest)
		}
		if done {
			m.restoring = nil
		}
		return err
	}
	m.mu.Lock()
	stalled := !m.proven && m.progress.startup > 0 && m.progress.stalled() != ""
	s.head = m.head
	m.mu.Unlock()
	if err := m.verifyData(s, seen); err != nil {
		return err
	}
	if !stalled || s.own == nil || s.at.Sub(m.askedSiblings) < outdatedEvery {
		return nil
	}
	m.askedSiblings = s.at
	if old := m.outdated(ctx, s.own.Height, seen); old != nil {
		return old
	}
	return nil
}

// outdated returns an error if a node that has failed or stalled at a height needs a state sync to catch up. It
// returns nil on a chain that the node has joined, where data is replaced only on request.
func (m *monitor) outdated(ctx context.Context, height int64, seen symptoms) *outdatedError {
	hasOtherCause := seen.migrating || seen.kind == nodelog.HaltReached || seen.kind == nodelog.SignerMissing
	if m.trial.config.Join.ChainID != "" || hasOtherCause {
		return nil
	}
	return m.local.querySiblings(ctx).checkCatchUp(height)
}

// outdatedAfter is like outdated, for a chain binary that has exited.
func (m *monitor) outdatedAfter(ctx context.Context, e exitStatus) *outdatedError {
	seen := m.output.symptoms()
	if e.code == 0 || e.signaled || ctx.Err() != nil {
		return nil //nolint:nilerr // a node that was stopped has not failed on outdated data
	}
	if m.proven || m.restoring != nil {
		return nil
	}
	// Changed settings are the likelier cause of an unexplained failure, so they are rolled back first.
	if m.trial.changed && !m.trial.fallback && m.settingsFailure(e) != "" {
		return nil
	}
	height := m.progress.height
	if head, err := resync.ReadHead(m.trial.config.Home); err == nil {
		height = head.Height
	} else if height == 0 {
		return nil
	}
	return m.outdated(ctx, height, seen)
}

// isPlannedHalt reports whether the chain binary has stopped at the halt height that the pod specifies.
func (m *monitor) isPlannedHalt(seen symptoms) bool {
	return seen.kind == nodelog.HaltReached && m.trial.config.HaltHeight > 0
}

// noteHalt records a planned halt on the volume. Nodes that start later ask for that height to detect the upgrade.
func (m *monitor) noteHalt(seen symptoms) {
	if m.haltNoted || !m.isPlannedHalt(seen) {
		return
	}
	m.haltNoted = true
	if err := recordHalt(m.trial.config.Home, m.trial.config.HaltHeight); err != nil {
		m.log.Warn("failed to record the halt on the volume", "error", err)
	}
}

// record adds a sample, and reports whether the node must be stopped.
func (m *monitor) record(s sample, seen symptoms) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	s.head = m.head
	if m.remote && s.own != nil && m.progress.startup == 0 {
		if err := noteSigner(m.trial.config.Home, s.own.Address); err != nil {
			m.log.Warn("failed to record the remote signer on the volume", "error", err)
		}
	}
	m.progress.add(s)
	if m.proven || m.stall != "" {
		return false
	}
	m.proven = m.progress.stayedInSync(m.trial.requiredBlocks())
	if m.proven {
		if err := m.trial.succeed(m.progress.startup); err != nil {
			m.log.Warn("failed to save the working settings", "error", err)
		}
		return false
	}
	busy := m.restoring != nil || seen.migrating
	if m.trial.changed && !busy && !m.unrelatedToSettings(seen) {
		m.stall = m.progress.stalled()
	}
	return m.stall != ""
}

// followPeers keeps m.head up to date. It queries one peer in each interval, round-robin.
func (m *monitor) followPeers(ctx context.Context, ask func(host string) (peer, error)) {
	if len(m.local.peerHosts) == 0 {
		return
	}
	heights, turn := map[string]int64{}, 0
	var asked time.Time
	for range ticks(ctx, peerEvery) {
		public := m.trial.config.Join.ChainID != ""
		if public && m.healthy() && time.Since(asked) < publicEvery {
			continue
		}
		asked = time.Now()
		// The network's own nodes have no quota, and many may be down, so a failure moves on to the next host immediately.
		for range m.local.peerHosts {
			host := m.local.peerHosts[turn%len(m.local.peerHosts)]
			turn++
			p, err := ask(host)
			if err == nil {
				heights[host] = p.Height
				break
			}
			delete(heights, host)
			if public {
				break
			}
		}
		var head int64 // stays 0 if no peer responds
		for _, height := range heights {
			head = max(head, height)
		}
		m.mu.Lock()
		m.head = head
		m.mu.Unlock()
	}
}

// healthy reports whether the node is in sync with the height that its peers have last reported.
func (m *monitor) healthy() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	own := m.progress.latest.own
	inSync := own != nil && !own.CatchingUp && m.head-own.Height <= syncedLag
	return m.proven && inSync
}

// unrelatedToSettings reports whether a failure has a known cause other than the settings. The caller
// holds mu.
func (m *monitor) unrelatedToSettings(seen symptoms) bool {
	if m.isPlannedHalt(seen) {
		return true
	}
	if seen.kind == nodelog.HaltReached { // a halt is intended unless the chain has continued
		heightUnknown := seen.height == 0 && m.progress.height == 0
		return m.head <= max(seen.height, m.progress.height)+syncedLag || heightUnknown
	}
	wrongBinary := seen.kind == nodelog.BinaryTooOld || seen.kind == nodelog.BinaryTooNew
	signerMissing := seen.kind == nodelog.SignerMissing && m.remote
	return seen.kind == nodelog.UpgradeNeeded || wrongBinary || signerMissing
}

// settingsFailure describes a failure that the settings may have caused, after the chain binary has exited. It
// returns an empty string if there is no such failure.
func (m *monitor) settingsFailure(e exitStatus) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.stall != "":
		return m.stall
	case m.proven || e.signaled || m.unrelatedToSettings(m.output.symptoms()):
		return ""
	}
	return e.String()
}

// unreadyReason returns why a node that answers RPC is not ready; empty if it is. A node that has
// halted for an upgrade stays ready until its peers continue, so that Services still reach it.
func (m *monitor) unreadyReason() string {
	if seen := m.output.symptoms(); seen.consensusFailed && seen.kind != nodelog.UpgradeNeeded && !m.isPlannedHalt(seen) {
		return "consensus has failed: " + seen.cause
	}
	if m.unverified.Load() {
		return "the new chain data is not proven to work yet"
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.progress.behind()
}

// ticks yields immediately and then after each interval, until ctx ends.
func ticks(ctx context.Context, interval time.Duration) func(yield func() bool) {
	return func(yield func() bool) {
		for ctx.Err() == nil && yield() {
			select {
			case <-ctx.Done():
			case <-time.After(interval):
			}
		}
	}
}
