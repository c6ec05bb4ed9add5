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
	// peerEvery is the time between two requests to peers. A healthy node on a live network waits
	// publicEvery instead, which makes 2,700 requests a day: public RPC nodes have quotas.
	peerEvery   = 2 * time.Second
	publicEvery = 32 * time.Second
	// outdatedEvery limits how often a stalled node asks whether it can catch up at all.
	outdatedEvery = 10 * time.Second
)

// monitor follows a running node. It supplies the readiness probe, and decides the trial of the
// node's settings.
type monitor struct {
	rpc    chains.Endpoint
	peers  subject
	remote bool // a remote signer has the key
	trial  trial
	output output
	log    *slog.Logger

	// Only run uses these fields until it has returned.
	restoring     *stateSync // nil once the node has a block
	verifying     *verification
	failure       error // why run has stopped the daemon, apart from its settings
	haltNoted     bool
	askedSiblings time.Time

	// unverified is true while the node may return to the previous data of a resync.
	unverified atomic.Bool

	mu       sync.Mutex
	progress progress
	head     int64
	proven   bool
	stall    string
}

// run polls until ctx ends. It calls stop if the node stalls while its settings are on trial, or
// cannot continue with its data.
func (m *monitor) run(ctx context.Context, stop func()) {
	client := comet.New(comet.WithTimeout(askTimeout))
	var peers sync.WaitGroup
	defer peers.Wait()
	peers.Go(func() {
		m.followPeers(ctx, func(host string) (peer, error) { return statusOf(ctx, client, host, m.peers.chainID) })
	})
	var symptomsAt int64 // the node's height when it had logged a symptom
	for range ticks(ctx, monitorEvery) {
		seen := m.output.symptoms()
		s := sample{at: time.Now()}
		if n, err := client.Status(ctx, m.rpc); err == nil {
			s.own = &n
			switch {
			case seen.kind == nodelog.None && !seen.migrating:
			case symptomsAt == 0:
				symptomsAt = n.Height
			case n.Height > symptomsAt+1:
				m.output.reset()
				symptomsAt = 0
			}
		}
		m.noteHalt(seen)
		if m.failure = m.checkData(ctx, s, seen); m.failure != nil || m.record(s, seen) || m.missedSigner(seen) {
			stop()
		}
	}
}

// missedSigner reports whether the daemon's start has failed for lack of its remote signer. Before Cosmos
// SDK 0.50, a start that fails after 5 seconds neither logs its error nor exits, and no signer can help it.
func (m *monitor) missedSigner(seen symptoms) bool {
	if !m.remote || seen.signer != nodelog.SignerMissed || seen.kind == nodelog.SignerMissing || m.progress.startup > 0 {
		return false
	}
	m.log.Error(nodelog.SignerMissedMessage)
	m.output.scan(nodelog.SignerMissedMessage)
	return true
}

// checkData returns why the daemon cannot continue with its chain data; nil if it can.
func (m *monitor) checkData(ctx context.Context, s sample, seen symptoms) error {
	c := m.trial.c
	if s.own != nil && s.own.ChainID != m.peers.chainID { // CometBFT prefers the genesis in its database
		return fault.New(fault.Refused, "the chain data of %s belongs to chain %q, not to %q", c.Name, s.own.ChainID, m.peers.chainID).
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

// outdated returns why a node that has failed or stalled at a height needs a state sync; nil if it
// does not. The data of a node on a live network is replaced only on request.
func (m *monitor) outdated(ctx context.Context, height int64, seen symptoms) *outdatedError {
	if m.trial.c.Join.ChainID != "" || seen.migrating || seen.kind == nodelog.HaltReached || seen.kind == nodelog.SignerMissing {
		return nil
	}
	return m.peers.history(ctx).outdates(height)
}

// outdatedAfter is outdated for a daemon that has exited.
func (m *monitor) outdatedAfter(ctx context.Context, e exit) *outdatedError {
	seen := m.output.symptoms()
	// Changed settings are the likelier cause of an unexplained failure, and are tried first.
	if e.code == 0 || e.signaled || m.proven || m.restoring != nil || ctx.Err() != nil || m.trial.changed && !m.trial.fallback && m.verdict(e) != "" {
		return nil //nolint:nilerr // a node that was stopped has not failed on outdated data
	}
	height := m.progress.height
	if head, err := resync.ReadHead(m.trial.c.Home); err == nil {
		height = head.Height
	} else if height == 0 {
		return nil
	}
	return m.outdated(ctx, height, seen)
}

// planned reports whether the daemon has halted at the height that the pod specifies.
func (m *monitor) planned(seen symptoms) bool {
	return seen.kind == nodelog.HaltReached && m.trial.c.HaltHeight > 0
}

// noteHalt records a planned halt for siblings that start later.
func (m *monitor) noteHalt(seen symptoms) {
	if m.haltNoted || !m.planned(seen) {
		return
	}
	m.haltNoted = true
	if err := recordHalt(m.trial.c.Home, m.trial.c.HaltHeight); err != nil {
		m.log.Warn("failed to record the halt on the volume", "error", err)
	}
}

// record adds a sample, and reports whether the node must be stopped.
func (m *monitor) record(s sample, seen symptoms) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	s.head = m.head
	if m.remote && s.own != nil && m.progress.startup == 0 {
		if err := noteSigner(m.trial.c.Home, s.own.Address); err != nil {
			m.log.Warn("failed to record the remote signer on the volume", "error", err)
		}
	}
	m.progress.add(s)
	if m.proven || m.stall != "" {
		return false
	}
	if m.proven = m.progress.followed(m.trial.blocks()); m.proven {
		if err := m.trial.succeed(m.progress.startup); err != nil {
			m.log.Warn("failed to save the working settings", "error", err)
		}
		return false
	}
	if m.trial.changed && m.restoring == nil && !seen.migrating && !m.unrelated(seen) {
		m.stall = m.progress.stalled()
	}
	return m.stall != ""
}

// followPeers keeps head current. It asks one peer at a time, in turn.
func (m *monitor) followPeers(ctx context.Context, ask func(host string) (peer, error)) {
	if len(m.peers.hosts) == 0 {
		return
	}
	heights, turn := map[string]int64{}, 0
	var asked time.Time
	for range ticks(ctx, peerEvery) {
		public := m.trial.c.Join.ChainID != ""
		if public && m.healthy() && time.Since(asked) < publicEvery {
			continue
		}
		asked = time.Now()
		// Siblings have no quota, and many of them may be down, so the next one is asked at once.
		for range m.peers.hosts {
			host := m.peers.hosts[turn%len(m.peers.hosts)]
			turn++
			p, err := ask(host)
			if err == nil {
				heights[host] = p.Height
				break
			}
			if delete(heights, host); public {
				break
			}
		}
		var head int64 // without peers the node is judged alone
		for _, height := range heights {
			head = max(head, height)
		}
		m.mu.Lock()
		m.head = head
		m.mu.Unlock()
	}
}

// healthy reports whether the node is level with what its peers have last reported.
func (m *monitor) healthy() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	own := m.progress.latest.own
	return m.proven && own != nil && !own.CatchingUp && m.head-own.Height <= syncedLag
}

// unrelated reports whether a failure has a known cause other than the settings. The caller
// holds mu.
func (m *monitor) unrelated(seen symptoms) bool {
	if m.planned(seen) {
		return true
	}
	if seen.kind == nodelog.HaltReached { // a halt is intended unless the chain has continued
		return m.head <= max(seen.height, m.progress.height)+syncedLag || seen.height == 0 && m.progress.height == 0
	}
	wrongBinary := seen.kind == nodelog.BinaryTooOld || seen.kind == nodelog.BinaryTooNew
	return seen.kind == nodelog.UpgradeNeeded || wrongBinary || seen.kind == nodelog.SignerMissing && m.remote
}

// verdict returns the failure that counts against the settings after the daemon has exited;
// empty if there is none.
func (m *monitor) verdict(e exit) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.stall != "":
		return m.stall
	case m.proven || e.signaled || m.unrelated(m.output.symptoms()):
		return ""
	}
	return e.String()
}

// unready returns why a node that answers RPC is not ready; empty if it is. A node that has
// halted for an upgrade stays ready until its peers continue, so that Services still reach it.
func (m *monitor) unready() string {
	if seen := m.output.symptoms(); seen.consensusFailed && seen.kind != nodelog.UpgradeNeeded && !m.planned(seen) {
		return "consensus has failed: " + seen.cause
	}
	if m.unverified.Load() {
		return "the new chain data is not proven to work yet"
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.progress.behind()
}

// ticks yields at once and then after each interval, until ctx ends.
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
