package node

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	chains "github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/wrapper/resync"
)

// This file watches the chain binary while it runs. The monitor polls the node's RPC, compares its height with that of
// its peers, and reads the signs of failure in its log. From those it decides whether the pod is ready, and whether the
// node must be restarted with its previous settings or with other chain data.

const (
	// monitorInterval is the time between two polls of the local node.
	monitorInterval = 500 * time.Millisecond
	// peerPollInterval is the time between two requests to peers. A healthy node on a public chain waits publicPeerPollInterval
	// instead, because public RPC nodes have quotas. That interval results in 2,700 requests a day.
	peerPollInterval       = 2 * time.Second
	publicPeerPollInterval = 32 * time.Second
	// outdatedCheckInterval limits how often a stalled node checks whether its data is too old to catch up.
	outdatedCheckInterval = 10 * time.Second
)

// monitor polls a running node. It answers the readiness probe, and decides whether the node's settings and chain
// data work.
type monitor struct {
	rpc   chains.Endpoint
	local localNode
	// usesRemoteSigner is true if a remote signer holds the consensus key.
	usesRemoteSigner bool
	settings         settingsTrial
	output           logScanner
	log              *slog.Logger

	// These fields need no lock: until the method run has returned, only its goroutine uses them.
	stateSync *stateSync // the state sync in progress; nil once it has ended
	// verification tracks whether the new chain data works, after a resync has replaced the data.
	verification      *verification
	growth            *growthLimits // nil for a node that has joined an existing chain
	failure           error         // the problem with the chain data for which run has stopped the chain binary; otherwise nil
	haltRecorded      bool          // recordPlannedHalt has already seen the planned halt
	siblingsQueriedAt time.Time     // when checkData last asked the network's other nodes whether the data is too old

	// dataUnverified is true while the new data of a resync is not proven to work, so that a rollback to the previous data is still
	// possible.
	dataUnverified atomic.Bool
	syncing        atomic.Bool // stateSync is not nil

	mu             sync.Mutex
	progress       progress
	peerHeight     int64  // highest block of any peer
	settingsProven bool   // the node has kept up with the chain, so its settings work
	stallReason    string // how the node has stopped keeping up after a change of settings; otherwise empty
}

// run polls until ctx ends. It calls stop if the node stalls with changed settings that are not proven to work yet,
// or if the node cannot continue with its data.
func (m *monitor) run(ctx context.Context, stop func()) {
	client := comet.New(comet.WithTimeout(requestTimeout))
	var peerTracker sync.WaitGroup
	defer peerTracker.Wait()
	peerTracker.Go(func() {
		m.trackPeerHeight(ctx, func(host string) (peer, error) { return statusOf(ctx, client, host, m.local.chainID) })
	})
	// symptomsHeight is the node's height when it logged a sign of failure. If the node commits two more blocks, it has
	// recovered, and the symptoms are cleared.
	var symptomsHeight int64
	for range ticks(ctx, monitorInterval) {
		logged := m.output.symptoms()
		current := sample{takenAt: time.Now()}
		if status, err := client.Status(ctx, m.rpc); err == nil {
			current.status = &status
			switch {
			case logged.kind == nodelog.Unrecognized && !logged.migrating: // nothing to clear
			case symptomsHeight == 0:
				symptomsHeight = status.Height
			case status.Height > symptomsHeight+1:
				m.output.reset()
				symptomsHeight = 0
			}
		}
		m.recordPlannedHalt(logged)
		m.failure = m.checkData(ctx, current, logged)
		if m.failure == nil {
			m.failure = m.checkGrowth(ctx, client, current)
		}
		if m.failure != nil || m.addSample(current, logged) || m.detectSignerTimeout(logged) {
			stop()
		}
	}
}

// detectSignerTimeout reports whether the chain binary has failed to start because its remote signer did not connect in time.
// It then logs the error on the binary's behalf. Before Cosmos SDK 0.50, a binary whose startup fails more than 5 seconds after the launch
// neither logs the error nor exits, and does not recover if the signer connects later.
func (m *monitor) detectSignerTimeout(logged symptoms) bool {
	timedOut := m.usesRemoteSigner && logged.signerWait == nodelog.SignerTimedOut
	alreadyReported := logged.kind == nodelog.SignerMissing
	if !timedOut || alreadyReported || m.progress.startupTime > 0 {
		return false
	}
	m.log.Error(nodelog.SignerTimeoutMessage)
	m.output.scan(nodelog.SignerTimeoutMessage)
	return true
}

// checkData returns an error if the chain binary cannot continue with its chain data.
func (m *monitor) checkData(ctx context.Context, current sample, logged symptoms) error {
	config := m.settings.config
	if current.status != nil && current.status.ChainID != m.local.chainID { // CometBFT prefers the genesis in its database
		return fault.New(fault.Refused, "the chain data of %s belongs to chain %q, not to %q", config.Name, current.status.ChainID, m.local.chainID).
			WithAdvice("replace the data: %s", remedy.Resync(config.Name))
	}
	if m.stateSync != nil {
		return m.checkStateSync(ctx, current, logged)
	}
	m.mu.Lock()
	stalled := !m.settingsProven && m.progress.startupTime > 0 && m.progress.describeStall() != ""
	current.peerHeight = m.peerHeight
	m.mu.Unlock()
	if err := m.verifyData(current, logged); err != nil {
		return err
	}
	if !stalled || current.status == nil || current.takenAt.Sub(m.siblingsQueriedAt) < outdatedCheckInterval {
		return nil
	}
	m.siblingsQueriedAt = current.takenAt
	if outdated := m.checkDataOutdated(ctx, current.status.Height, logged); outdated != nil {
		return outdated
	}
	return nil
}

// checkStateSync follows a state sync, which ends once the node has a block and the code of its contracts.
func (m *monitor) checkStateSync(ctx context.Context, current sample, logged symptoms) error {
	sync := m.stateSync
	done, err := m.completeContractCode(ctx, current)
	if err != nil {
		return err
	}
	if !done {
		return sync.checkProgress(current, logged, m.local.name)
	}
	// An optional state sync is one that the node has chosen only to save time. The blocks right after its snapshot are enough to
	// prove that the data works.
	if sync.optional != nil {
		m.verification.startAtSnapshot(current.status.Earliest)
	}
	m.stateSync = nil
	m.syncing.Store(false)
	return sync.volume.MarkSynced()
}

// checkDataOutdated returns an error if a node that has failed or stalled at a height needs a state sync to catch up.
// It always returns nil if the node has joined an existing chain, because its data is then replaced only on a user's
// request.
func (m *monitor) checkDataOutdated(ctx context.Context, height int64, logged symptoms) *outdatedDataError {
	hasOtherCause := logged.migrating || logged.kind == nodelog.HaltReached || logged.kind == nodelog.SignerMissing
	if m.settings.config.Join.ChainID != "" || hasOtherCause {
		return nil
	}
	return m.local.querySiblings(ctx).checkCatchUp(height)
}

// checkDataOutdatedAfterExit is like checkDataOutdated, for a chain binary that has exited.
func (m *monitor) checkDataOutdatedAfterExit(ctx context.Context, exit exitStatus) *outdatedDataError {
	logged := m.output.symptoms()
	if exit.code == 0 || exit.signaled || ctx.Err() != nil {
		return nil //nolint:nilerr // a node that was stopped has not failed on outdated data
	}
	if m.settingsProven || m.stateSync != nil {
		return nil
	}
	// Changed settings are the likelier cause of an unexplained failure, so they are rolled back first.
	if m.settings.hasChanged && !m.settings.usesLastGood && m.settingsFailure(exit) != "" {
		return nil
	}
	height := m.progress.height
	if head, err := resync.ReadHead(m.settings.config.Home); err == nil {
		height = head.Height
	} else if height == 0 {
		return nil
	}
	return m.checkDataOutdated(ctx, height, logged)
}

// isPlannedHalt reports whether the chain binary has stopped at the halt height that the pod specifies.
func (m *monitor) isPlannedHalt(logged symptoms) bool {
	return logged.kind == nodelog.HaltReached && m.settings.config.HaltHeight > 0
}

// recordPlannedHalt records a planned halt on the volume. An upgrade that uses the halt-height setting instead of a governance proposal
// leaves no trace on the chain, so nodes that start later learn the upgrade's height from this record.
func (m *monitor) recordPlannedHalt(logged symptoms) {
	if m.haltRecorded || !m.isPlannedHalt(logged) {
		return
	}
	m.haltRecorded = true
	if err := recordHalt(m.settings.config.Home, m.settings.config.HaltHeight); err != nil {
		m.log.Warn("failed to record the halt on the volume", "error", err)
	}
}

// addSample adds the result of a poll to the node's progress. Once the node has kept up with the chain for long enough,
// it saves the settings as the last settings that worked. It returns true if the node has stalled with changed
// settings, and must be stopped.
func (m *monitor) addSample(current sample, logged symptoms) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	current.peerHeight = m.peerHeight
	if m.usesRemoteSigner && current.status != nil && m.progress.startupTime == 0 {
		if err := recordSignerConnected(m.settings.config.Home, current.status.Address); err != nil {
			m.log.Warn("failed to record the remote signer on the volume", "error", err)
		}
	}
	m.progress.add(current)
	if m.settingsProven || m.stallReason != "" {
		return false
	}
	m.settingsProven = m.progress.stayedInSync(m.settings.requiredBlocks())
	if m.settingsProven {
		if err := m.settings.recordSuccess(m.progress.startupTime); err != nil {
			m.log.Warn("failed to save the working settings", "error", err)
		}
		return false
	}
	busy := m.stateSync != nil || logged.migrating
	if m.settings.hasChanged && !busy && !m.isUnrelatedToSettings(logged) {
		m.stallReason = m.progress.describeStall()
	}
	return m.stallReason != ""
}

// trackPeerHeight keeps m.peerHeight up to date. It queries one peer in each interval, round-robin.
func (m *monitor) trackPeerHeight(ctx context.Context, queryStatus func(host string) (peer, error)) {
	if len(m.local.peerHosts) == 0 {
		return
	}
	heights, nextHost := map[string]int64{}, 0
	var queriedAt time.Time
	for range ticks(ctx, peerPollInterval) {
		peersArePublic := m.settings.config.Join.ChainID != ""
		if peersArePublic && m.isInSync() && time.Since(queriedAt) < publicPeerPollInterval {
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
		m.peerHeight = highest
		m.mu.Unlock()
	}
}

// isInSync reports whether the node is in sync with the height that its peers have last reported.
func (m *monitor) isInSync() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	status := m.progress.latest.status
	inSync := status != nil && !status.CatchingUp && m.peerHeight-status.Height <= maxInSyncLag
	return m.settingsProven && inSync
}

// isUnrelatedToSettings reports whether a failure has a known cause other than the settings. The caller
// holds mu.
func (m *monitor) isUnrelatedToSettings(logged symptoms) bool {
	if m.isPlannedHalt(logged) {
		return true
	}
	if logged.kind == nodelog.HaltReached { // a halt height in the settings is a mistake only if the other nodes have continued
		heightUnknown := logged.height == 0 && m.progress.height == 0
		return m.peerHeight <= max(logged.height, m.progress.height)+maxInSyncLag || heightUnknown
	}
	wrongBinary := logged.kind == nodelog.BinaryTooOld || logged.kind == nodelog.BinaryTooNew
	signerMissing := logged.kind == nodelog.SignerMissing && m.usesRemoteSigner
	return logged.kind == nodelog.UpgradeNeeded || wrongBinary || signerMissing
}

// settingsFailure describes a failure that the settings may have caused, after the chain binary has exited. It
// returns an empty string if there is no such failure.
func (m *monitor) settingsFailure(exit exitStatus) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.stallReason != "":
		return m.stallReason
	case m.settingsProven || exit.signaled || m.isUnrelatedToSettings(m.output.symptoms()):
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
	if m.dataUnverified.Load() || m.syncing.Load() {
		return "the new chain data is not proven to work yet"
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.progress.describeLag()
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
