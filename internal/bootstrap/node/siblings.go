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

// A sibling is another chain node of the same ValidatorNetwork. This file asks the siblings whether this node can still
// catch up block by block, and finds a state sync snapshot among them if it cannot.

const (
	// blocksNeededAfterSnapshot is how many blocks must follow a snapshot before it can be restored. To verify a
	// snapshot, the light client reads the next two headers and their commits.
	verifyBlocks = 3
	// maxLightClientServers is the maximum number of RPC servers for the light client.
	lightServers = 3
)

// sibling is another node of the same ValidatorNetwork that is in sync with the chain.
type sibling struct {
	peer
	offer *snapshotOffer // the sibling's snapshots; nil if its rollcall-node did not answer
}

// siblingReport is what the siblings report about the chain: its height, its last upgrade, and the available blocks
// and snapshots.
type siblingReport struct {
	siblings []sibling // highest block first
	head     int64     // 0 if no synced sibling has answered
	upgrade  int64     // the height of the last upgrade; 0 if there was none
	earliest int64     // the lowest block that any peer has; 0 if a peer has all blocks
}

func (n localNode) querySiblings(ctx context.Context) (report siblingReport) {
	client := comet.New(comet.WithTimeout(requestTimeout))
	peers, _ := n.queryPeers(ctx, client) // if no peer responds, the report is empty
	peers = slices.DeleteFunc(peers, func(p peer) bool { return p.Height == 0 })
	for _, p := range peers {
		if !p.CatchingUp {
			report.siblings = append(report.siblings, sibling{peer: p})
		}
	}
	if len(report.siblings) == 0 {
		return report
	}
	var offerRequests sync.WaitGroup
	for i := range report.siblings {
		offerRequests.Go(func() { report.siblings[i].offer = fetchOffer(ctx, report.siblings[i].name) })
	}
	report.head, report.upgrade = report.siblings[0].Height, resync.LastUpgrade(ctx, client, report.siblings[0].rpc)
	offerRequests.Wait()
	// The chain does not record an upgrade by halt-height. A halt that the chain has passed counts as such an upgrade.
	for _, p := range report.siblings {
		if p.offer != nil && p.offer.HaltedAt < report.head {
			report.upgrade = max(report.upgrade, p.offer.HaltedAt)
		}
	}
	lowest := slices.MinFunc(peers, func(a, b peer) int { return cmp.Compare(a.Earliest, b.Earliest) })
	if lowest.Earliest > max(1, n.initialHeight) {
		report.earliest = lowest.Earliest
	}
	return report
}

// outdatedDataError reports that a node cannot catch up block by block from its chain data, and needs a state sync.
type outdatedError struct {
	height int64
	why    string
}

func (e *outdatedError) Error() string {
	return fmt.Sprintf("the chain data ends at height %d, but %s", e.height, e.why)
}

// checkCatchUp returns an error if a node at the given height cannot catch up block by block.
func (r siblingReport) checkCatchUp(height int64) *outdatedError {
	switch {
	case resync.Predates(height, r.upgrade):
		return &outdatedError{height, fmt.Sprintf("the chain was upgraded at height %d", r.upgrade)}
	case r.earliest > height+1:
		return &outdatedError{height, fmt.Sprintf("no peer has the blocks below height %d", r.earliest)}
	}
	return nil
}

// snapshot is a state sync snapshot that a sibling offers.
type snapshot struct {
	height int64
	bytes  int64 // 0 if the sibling does not report it
	// servers are the siblings that have the blocks with which the light client verifies the snapshot.
	servers []sibling
}

// newestUsableSnapshot returns the newest snapshot that the current binary can restore; the zero value if there is none.
func (r siblingReport) snapshot() (newest snapshot) {
	canVerify := func(p sibling, height int64) bool {
		return p.Earliest <= height && height+verifyBlocks <= p.Height && p.Height+maxLag >= r.head
	}
	for _, p := range r.siblings {
		if p.offer == nil {
			continue
		}
		for _, offered := range p.offer.Heights {
			if offered > newest.height && offered >= r.upgrade && canVerify(p, offered) {
				newest = snapshot{height: offered, bytes: p.offer.Bytes}
			}
		}
	}
	for _, p := range r.siblings {
		if newest.height > 0 && canVerify(p, newest.height) && len(newest.servers) < lightServers {
			newest.servers = append(newest.servers, p)
		}
	}
	return newest
}

// shortestSnapshotInterval returns the shortest snapshot interval of the siblings, in blocks. known is false if no sibling has
// answered.
func (r siblingReport) interval() (blocks int64, known bool) {
	for _, p := range r.siblings {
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

// awaitSnapshot waits until a sibling offers a snapshot from after the last upgrade. One sibling's word is enough for
// the trusted block, because the same user operates all siblings.
func (d dataSupplier) awaitSnapshot(ctx context.Context, request nodeapi.Resync) (trustSource, error) {
	archiveAdvice := remedy.New("or use an archive: %s", remedy.Resync(d.config.Name).With(operation.ParamSnapshot, "URL"))
	var startHeight int64 // the chain's height when the wait began
	var reportedAt time.Time
	answeredAt := time.Now()
	for range ticks(ctx, retryEvery) {
		report := d.local.querySiblings(ctx)
		report.upgrade = max(report.upgrade, request.UpgradeHeight)
		if source, found := trustNewestSnapshot(ctx, report); found {
			return source, nil
		}
		interval, known := report.interval()
		detail := "waiting for a synced peer to report its snapshots"
		startHeight = cmp.Or(startHeight, report.head)
		switch {
		case !known && (len(d.local.peerHosts) == 0 || time.Since(answeredAt) > d.config.Wait):
			return trustSource{}, fault.New(fault.Transient, "no synced peer reports its state sync snapshots on port %d", ReadyPort).
				Hint("check the other nodes with %s, %s", remedy.Status(), archiveAdvice)
		case !known: // keep waiting
		case interval == 0 || report.head > startHeight+2*interval+stallBlocks: // snapshots are off, or two were due and none came
			return trustSource{}, fault.New(fault.Refused, "no peer offers a state sync snapshot").
				Hint("set state-sync.snapshot-interval in app.toml of ConfigMap chain-settings and run %s, %s",
					remedy.Roll(), archiveAdvice)
		default:
			nextSnapshotHeight := (max(report.head-verifyBlocks, report.upgrade-1)/interval + 1) * interval
			answeredAt = time.Now()
			detail = fmt.Sprintf("no peer offers a usable snapshot yet: the next one is due at height %d, and the chain is at %d",
				nextSnapshotHeight, report.head)
		}
		if time.Since(reportedAt) >= resync.ReportEvery {
			reportedAt = time.Now()
			d.volume.Report(nodeapi.Sync{ID: request.ID, Phase: nodeapi.WaitingForSnapshot, Detail: detail})
		}
	}
	return trustSource{}, fmt.Errorf("wait for a snapshot: %w", context.Cause(ctx))
}

// trustNewestSnapshot returns the block of the newest usable snapshot as the trusted block. The light client can
// verify later snapshots from that block too.
func trustNewestSnapshot(ctx context.Context, report siblingReport) (source trustSource, found bool) {
	newest := report.snapshot()
	height, servers := newest.height, newest.servers
	if height == 0 {
		return source, false
	}
	hash, _, err := comet.New(comet.WithTimeout(requestTimeout)).BlockHash(ctx, servers[0].rpc, height)
	if len(servers) == 1 { // CometBFT requires two entries
		servers = append(servers, servers[0])
	}
	for _, p := range servers {
		source.rpc = append(source.rpc, string(p.rpc))
	}
	source.trusted = join.Block{Height: height, Hash: hash}
	return source, err == nil
}
