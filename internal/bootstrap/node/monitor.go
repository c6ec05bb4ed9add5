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

// This file watches the chain binary while it runs. The monitor polls the node's RPC, compares its height with that of
// its peers, and reads the signs of failure in its log. From those it decides whether the pod is ready, and whether the
// node must be restarted with its previous settings or with other chain data.

const (
	monitorEvery = 500 * time.Millisecond
	// peerPollInterval is the time between two requests to peers. A healthy node on a public chain waits publicPeerPollInterval
	// instead, because public RPC nodes have quotas. That interval makes 2,700 requests a day.
	peerEvery   = 2 * time.Second
	publicEvery = 32 * time.Second
	// outdatedCheckInterval limits how often a stalled node checks whether its data is too old to catch up.
	outdatedEvery = 10 * time.Second
)

// monitor polls a running node. It answers the readiness probe, and decides whether the node's settings and chain
// data work.
type monitor struct {
	rpc   chains.Endpoint
	local localNode
	// usesRemoteSigner is true if a remote signer holds the consensus key.
	remote bool
	trial  settingsTrial
	output logScanner
	log    *slog.Logger

	// These fields need no lock: until the method run has returned, only its goroutine uses them.
	restoring *stateSync // the state sync in progress; nil once the node has a block
	// verification tracks whether the new chain data works, after a resync has replaced the data.
	verifying     *verification
	failure       error // why run has stopped the chain binary; nil if the cause is stallReason
	haltNoted     bool
	askedSiblings time.Time

	// dataUnverified is true while the node may still roll back to the data that it had before a resync.
	unverified atomic.Bool

	mu       sync.Mutex
	progress progress
	head     int64  // highest block of any peer
	proven   bool   // the node has kept up with the chain, so its settings work
	stall    string // how the node has stopped keeping up after a change of settings; otherwise empty
}

// run polls until ctx ends. It calls stop if the node stalls with changed settings that are not proven to work yet,
// or if the node cannot continue with its data.
func (m *monitor) run(ctx context.Context, stop func()) {
	client := comet.New(comet.WithTimeout(requestTimeout))
	var peerTracker sync.WaitGroup
	defer peerTracker.Wait()
	peerTracker.Go(func() {
		m.followPeers(ctx, func(host string) (peer, error) { return statusOf(ctx, client, host, m.local.chainID) })
	})
	// symptomsHeight is the node's height when it logged a sign of failure. If the node commits two more blocks, it has
	// recovered, and the symptoms are cleared.
	var symptomsHeight int64
	for range ticks(ctx, monitorEvery) {
		logged := m.output.symptoms()
		current := sample{at: time.Now()}
		if status, err := client.Status(ctx, m.rpc); err == nil {
			current.own = &status
			switch {
			case logged.kind == nodelog.None && !logged.migrating: // nothing to clear
			case symptomsHeight == 0:
				symptomsHeight = status.Height
			case status.Height > symptomsHeight+1:
				m.output.reset()
				symptomsHeight = 0
			}
		}
		m.noteHalt(logged)
		m.failure = m.checkData(ctx, current, logged)
		if m.failure != nil || m.record(current, logged) || m.missedSigner(logged) {
			stop()
		}
	}
}

// detectSignerTimeout reports whether the chain binary has failed to start because its remote signer did not connect in time.
// It then logs the error on the binary's behalf. Before Cosmos SDK 0.50, a binary whose start fails after 5 seconds
// neither logs the error nor exits, and does not recover if the signer connects later.
func (m *monitor) missedSigner(logged symptoms) bool {
	timedOut := m.remote && logged.signer == nodelog.SignerMissed
	alreadyReported := logged.kind == nodelog.SignerMissing
	if !timedOut || alreadyReported || m.progress.startup > 0 {
		return false
	}
	m.log.Error(nodelog.SignerMissedMessage)
	m.output.scan(nodelog.SignerMissedMessage)
	return true
}

// checkData returns an error if the chain binary cannot continue with its chain data.
func (m *monitor) checkData(ctx context.Context, current sample, logged symptoms) error {
	config := m.trial.config
	if current.own != nil && current.own.ChainID != m.local.chainID { // CometBFT prefers the genesis in its database
		return fault.New(fault.Refused, "the chain data of %s belongs to chain %q, not to %q", config.Name, current.own.ChainID, m.local.chainID).
			Hint("replace the data: %s", remedy.Resync(config.Name))
	}
	if m.restoring != nil {
		done, err := m.restoring.observe(current, logged, config.Name)
		if done && m.restoring.optional != nil {
			m.verifying.afterOptionalSync(current.own.Earliest)
		}
		if done {
			m.restoring = nil
		}
		return err
	}
	m.mu.Lock()
	stalled := !m.proven && m.progress.startup > 0 && m.progress.stalled() != ""
	current.head = m.head
	m.mu.Unlock()
	if err := m.verifyData(current, logged); err != nil {
		return err
	}
	if !stalled || current.own == nil || current.at.Sub(m.askedSiblings) < outdatedEvery {
		return nil
	}
	m.askedSiblings = current.at
	if outdated := m.outdated(ctx, current.own.Height, logged); outdated != nil {
		return outdated
	}
	return nil
}

// checkDataOutdated returns an error if a node that has failed or stalled at a height needs a state sync to catch up.
// It always returns nil if the node has joined an existing chain, because its data is then replaced only on a user's
// request.
func (m *monitor) outdated(ctx context.Context, height int64, logged symptoms) *outdatedError {
	hasOtherCause := logged.migrating || logged.kind == nodelog.HaltReached || logged.kind == nodelog.SignerMissing
	if m.trial.config.Join.ChainID != "" || hasOtherCause {
		return nil
	}
	return m.local.querySiblings(ctx).checkCatchUp(height)
}

// checkDataOutdatedAfterExit is like outdated, for a chain binary that has exited.
func (m *monitor) outdatedAfter(ctx context.Context, exit exitStatus) *outdatedError {
	logged := m.output.symptoms()
	if exit.code == 0 || exit.signaled || ctx.Err() != nil {
		return nil //nolint:nilerr // a node that was stopped has not failed on outdated data
	}
	if m.proven || m.restoring != nil {
		return nil
	}
	// Changed settings are the likelier cause of an unexplained failure, so they are rolled back first.
	if m.trial.changed && !m.trial.fallback && m.settingsFailure(exit) != "" {
		return nil
	}
	height := m.progress.height
	if head, err := resync.ReadHead(m.trial.config.Home); err == nil {
		height = head.Height
	} else if height == 0 {
		return nil
	}
	return m.outdated(ctx, height, logged)
}

// isPlannedHalt reports whether the chain binary has stopped at the halt height that the pod specifies.
func (m *monitor) isPlannedHalt(logged symptoms) bool {
	return logged.kind == nodelog.HaltReached && m.trial.config.HaltHeight > 0
}

// recordPlannedHalt records a planned halt on the volume. The chain does not record an upgrade by halt-height, so nodes that
// start later learn the upgrade's height from this record.
func (m *monitor) noteHalt(logged symptoms) {
	if m.haltNoted || !m.isPlannedHalt(logged) {
		return
	}
	m.haltNoted = true
	if err := recordHalt(m.trial.config.Home, m.trial.config.HaltHeight); err != nil {
		m.log.Warn("failed to record the halt on the volume", "error", err)
	}
}

// addSample adds the result of a poll to the node's progress. Once the node has kept up with the chain for long enough,
// it saves the settings as the last settings that worked. It returns true if the node has stalled with changed
// settings, and must be stopped.
func (m *monitor) record(current sample, logged symptoms) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	current.head = m.head
	if m.remote && current.own != nil && m.progress.startup == 0 {
		if err := noteSigner(m.trial.config.Home, current.own.Address); err != nil {
			m.log.Warn("failed to record the remote signer on the volume", "error", err)
		}
	}
	m.progress.add(current)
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
	busy := m.restoring != nil || logged.migrating
	if m.trial.changed && !busy && !m.unrelatedToSettings(logged) {
		m.stall = m.progress.stalled()
	}
	return m.stall != ""
}

// trackPeerHeight keeps m.peerHeight up to date. It queries one peer in each interval, round-robin.
func (m *monitor) followPeers(ctx context.Context, queryStatus func(host string) (peer, error)) {
	if len(m.local.peerHosts) == 0 {
		return
	}
	heights, nextHost := map[string]int64{}, 0
	var queriedAt time.Time
	for range ticks(ctx, peerEvery) {
		peersArePublic := m.trial.config.Join.ChainID != ""
		if peersArePublic && m.healthy() && time.Since(queriedAt) < publicEvery {
			continue
		}
		queriedAt = time.Now()
		// The network's own nodes have no quota, and many may be down, so a failure moves on to the next host immediately.
		for range m.local.peerHosts {
			host := m.local.peerHosts[nextHost%len(m.local.peerHosts)]
			nextHost++
			p, err := queryStatus(host)
			if err == nil {
				heights[host] = p.Height
				break
			}
			delete(heights, host)
			if peersArePublic {
				break
			}
		}
		var highest int64 // stays 0 if no peer responds
		for _, height := range heights {
			highest = max(highest, height)
		}
		m.mu.Lock()
		m.head = highest
		m.mu.Unlock()
	}
}

// isInSync reports whether the node is in sync with the height that its peers have last reported.
func (m *monitor) healthy() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	status := m.progress.latest.own
	inSync := status != nil && !status.CatchingUp && m.head-status.Height <= syncedLag
	return m.proven && inSync
}

// isUnrelatedToSettings reports whether a failure has a known cause other than the settings. The caller
// holds mu.
func (m *monitor) unrelatedToSettings(logged symptoms) bool {
	if m.isPlannedHalt(logged) {
		return true
	}
	if logged.kind == nodelog.HaltReached { // a halt height in the settings is a mistake only if the other nodes have continued
		heightUnknown := logged.height == 0 && m.progress.height == 0
		return m.head <= max(logged.height, m.progress.height)+syncedLag || heightUnknown
	}
	wrongBinary := logged.kind == nodelog.BinaryTooOld || logged.kind == nodelog.BinaryTooNew
	signerMissing := logged.kind == nodelog.SignerMissing && m.remote
	return logged.kind == nodelog.UpgradeNeeded || wrongBinary || signerMissing
}

// settingsFailure describes a failure that the settings may have caused, after the chain binary has exited. It
// returns an empty string if there is no such failure.
func (m *monitor) settingsFailure(exit exitStatus) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.stall != "":
		return m.stall
	case m.proven || exit.signaled || m.unrelatedToSettings(m.output.symptoms()):
		return ""
	}
	return exit.String()
}

// unreadyReason returns why a node that answers RPC is not ready; empty if it is. A node that has
// halted for an upgrade stays ready until its peers continue, so that Services still reach it.
func (m *monitor) unreadyReason() string {
	logged := m.output.symptoms()
	if logged.consensusFailed && logged.kind != nodelog.UpgradeNeeded && !m.isPlannedHalt(logged) {
		return "consensus has failed: " + logged.cause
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
