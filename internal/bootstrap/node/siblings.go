package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/join"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/resync"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

const (
	// verifyBlocks is how many blocks must follow a snapshot. The light client reads two more headers and their
	// commits.
	verifyBlocks = 3
	// lightServers is the maximum number of RPC servers for the light client.
	lightServers = 3
)

// sibling is another node of the same ValidatorNetwork that is in sync with the chain.
type sibling struct {
	peer
	offer *snapshotOffer // nil if its rollcall-node did not answer
}

// siblingReport is what the siblings report about the chain: its height, its last upgrade, and the available blocks
// and snapshots.
type siblingReport struct {
	siblings []sibling // highest block first
	head     int64     // 0 if no synced sibling has answered
	upgrade  int64     // the height of the last upgrade; 0 if there was none
	earliest int64     // the lowest block that any peer has; 0 if a peer has all blocks
}

func (n localNode) querySiblings(ctx context.Context) (h siblingReport) {
	client := comet.New(comet.WithTimeout(requestTimeout))
	peers, _ := n.queryPeers(ctx, client) // if no peer responds, the report is empty
	peers = slices.DeleteFunc(peers, func(p peer) bool { return p.Height == 0 })
	for _, p := range peers {
		if !p.CatchingUp {
			h.siblings = append(h.siblings, sibling{peer: p})
		}
	}
	if len(h.siblings) == 0 {
		return h
	}
	var asked sync.WaitGroup
	for i := range h.siblings {
		asked.Go(func() { h.siblings[i].offer = fetchOffer(ctx, h.siblings[i].name) })
	}
	h.head, h.upgrade = h.siblings[0].Height, resync.LastUpgrade(ctx, client, h.siblings[0].rpc)
	asked.Wait()
	for _, p := range h.siblings {
		if p.offer != nil && p.offer.HaltedAt < h.head {
			h.upgrade = max(h.upgrade, p.offer.HaltedAt)
		}
	}
	lowest := slices.MinFunc(peers, func(a, b peer) int { return cmp.Compare(a.Earliest, b.Earliest) })
	if lowest.Earliest > max(1, n.initialHeight) {
		h.earliest = lowest.Earliest
	}
	return h
}

// outdatedError is why a node cannot catch up block by block.
type outdatedError struct {
	height int64
	why    string
}

func (e *outdatedError) Error() string {
	return fmt.Sprintf("the chain data ends at height %d, but %s", e.height, e.why)
}

// checkCatchUp returns an error if a node at the given height cannot catch up block by block.
func (h siblingReport) checkCatchUp(height int64) *outdatedError {
	switch {
	case resync.Predates(height, h.upgrade):
		return &outdatedError{height, fmt.Sprintf("the chain was upgraded at height %d", h.upgrade)}
	case h.earliest > height+1:
		return &outdatedError{height, fmt.Sprintf("no peer has the blocks below height %d", h.earliest)}
	}
	return nil
}

// snapshot is a state sync snapshot that a sibling offers.
type snapshot struct {
	height int64
	bytes  int64 // 0 if the sibling does not report it
	// servers are the siblings that can verify it.
	servers []sibling
}

// snapshot returns the newest snapshot that the current binary can restore; the zero value if there is none.
func (h siblingReport) snapshot() (newest snapshot) {
	verifies := func(p sibling, height int64) bool {
		return p.Earliest <= height && height+verifyBlocks <= p.Height && p.Height+maxLag >= h.head
	}
	for _, p := range h.siblings {
		if p.offer == nil {
			continue
		}
		for _, offered := range p.offer.Heights {
			if offered > newest.height && offered >= h.upgrade && verifies(p, offered) {
				newest = snapshot{height: offered, bytes: p.offer.Bytes}
			}
		}
	}
	for _, p := range h.siblings {
		if newest.height > 0 && verifies(p, newest.height) && len(newest.servers) < lightServers {
			newest.servers = append(newest.servers, p)
		}
	}
	return newest
}

// interval returns the shortest snapshot interval of the siblings, and whether any has answered.
func (h siblingReport) interval() (blocks int64, known bool) {
	for _, p := range h.siblings {
		if p.offer == nil {
			continue
		}
		known = true
		if p.offer.Interval > 0 && (blocks == 0 || p.offer.Interval < blocks) {
			blocks = p.offer.Interval
		}
	}
	return blocks, known
}

// awaitSnapshot waits until a sibling offers a snapshot from after the last upgrade. The siblings
// belong to the same owner, so a block from a single sibling is trusted.
func (d dataSupplier) awaitSnapshot(ctx context.Context, request nodeapi.Resync) (trustSource, error) {
	archive := remedy.New("or use an archive: %s", remedy.Resync(d.config.Name).With(operation.ParamSnapshot, "URL"))
	var first int64
	var reported time.Time
	answered := time.Now()
	for range ticks(ctx, retryEvery) {
		h := d.local.querySiblings(ctx)
		h.upgrade = max(h.upgrade, request.UpgradeHeight)
		if from, found := trustNewestSnapshot(ctx, h); found {
			return from, nil
		}
		interval, known := h.interval()
		detail := "waiting for a synced peer to report its snapshots"
		first = cmp.Or(first, h.head)
		switch {
		case !known && (len(d.local.peerHosts) == 0 || time.Since(answered) > d.config.Wait):
			return trustSource{}, fault.New(fault.Transient, "no synced peer reports its state sync snapshots on port %d", ReadyPort).
				Hint("check the other nodes with %s, %s", remedy.Status(), archive)
		case !known: // keep waiting
		case interval == 0 || h.head > first+2*interval+stallBlocks:
			return trustSource{}, fault.New(fault.Refused, "no peer offers a state sync snapshot").
				Hint("set state-sync.snapshot-interval in app.toml of ConfigMap chain-settings and run %s, %s",
					remedy.Roll(), archive)
		default:
			next := (max(h.head-verifyBlocks, h.upgrade-1)/interval + 1) * interval
			answered = time.Now()
			detail = fmt.Sprintf("no peer offers a usable snapshot yet: the next one is due at height %d, and the chain is at %d",
				next, h.head)
		}
		if time.Since(reported) >= resync.ReportEvery {
			reported = time.Now()
			d.volume.Report(nodeapi.Sync{ID: request.ID, Phase: nodeapi.WaitingForSnapshot, Detail: detail})
		}
	}
	return trustSource{}, fmt.Errorf("wait for a snapshot: %w", context.Cause(ctx))
}

// trustNewestSnapshot returns the block of the newest usable snapshot as the trusted block. The light client can
// verify later snapshots from that block too.
func trustNewestSnapshot(ctx context.Context, h siblingReport) (from trustSource, found bool) {
	newest := h.snapshot()
	height, servers := newest.height, newest.servers
	if height == 0 {
		return from, false
	}
	hash, _, err := comet.New(comet.WithTimeout(requestTimeout)).BlockHash(ctx, servers[0].rpc, height)
	if len(servers) == 1 { // CometBFT requires two entries
		servers = append(servers, servers[0])
	}
	for _, p := range servers {
		from.rpc = append(from.rpc, string(p.rpc))
	}
	from.trusted = join.Block{Height: height, Hash: hash}
	return from, err == nil
}
