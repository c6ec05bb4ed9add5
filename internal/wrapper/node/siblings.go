package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/wrapper/join"
	"github.com/rollcall-dev/rollcall/internal/wrapper/resync"
)

// A sibling is another chain node of the same ValidatorNetwork. This file asks the siblings whether this node can still
// catch up block by block, and finds a state sync snapshot among them if it cannot.

const (
	// blocksNeededAfterSnapshot is how many blocks must follow a snapshot before it can be restored. To verify a
	// snapshot, the light client reads the next two headers and their commits.
	blocksNeededAfterSnapshot = 3
	// maxLightClientServers is the maximum number of RPC servers for the light client.
	maxLightClientServers = 3
)

// sibling is another node of the same ValidatorNetwork that is in sync with the chain.
type sibling struct {
	peer
	offer *snapshotOffer // the sibling's snapshots; nil if its rollcall-node did not answer
}

// siblingReport is what the siblings report about the chain: its height, its last upgrade, and the available blocks
// and snapshots.
type siblingReport struct {
	siblings          []sibling // highest block first
	chainHeight       int64     // 0 if no synced sibling has answered
	lastUpgradeHeight int64     // the height of the last upgrade; 0 if there was none
	earliestHeight    int64     // the lowest block that at least one peer has; 0 if a peer has all blocks
}

// querySiblings queries all peers of this node, and summarizes their answers. Only the synced peers count as siblings.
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
		offerRequests.Go(func() { report.siblings[i].offer = fetchSnapshotOffer(ctx, report.siblings[i].name) })
	}
	report.chainHeight, report.lastUpgradeHeight = report.siblings[0].Height, resync.LastUpgradeHeight(ctx, client, report.siblings[0].rpc)
	offerRequests.Wait()
	// LastUpgradeHeight finds only the upgrades of x/upgrade, and misses an upgrade that was done with halt-height. So
	// a sibling's last halt also counts as an upgrade, once the chain has continued beyond it.
	for _, p := range report.siblings {
		if p.offer != nil && p.offer.HaltedAt < report.chainHeight {
			report.lastUpgradeHeight = max(report.lastUpgradeHeight, p.offer.HaltedAt)
		}
	}
	lowest := slices.MinFunc(peers, func(a, b peer) int { return cmp.Compare(a.Earliest, b.Earliest) })
	if lowest.Earliest > max(1, n.initialHeight) {
		report.earliestHeight = lowest.Earliest
	}
	return report
}

// awaitSiblings is like querySiblings, but a node that was added to the network waits until a sibling responds. Otherwise
// the node would take a restart of its siblings for a new chain, and replay every block.
func (d dataSupplier) awaitSiblings(ctx context.Context) (report siblingReport) {
	deadline := time.Now().Add(d.config.PeerTimeout)
	for range ticks(ctx, pollInterval) {
		report = d.local.querySiblings(ctx)
		if _, responds := report.shortestSnapshotInterval(); responds || d.local.inGenesis || time.Now().After(deadline) {
			break
		}
	}
	return report
}

// outdatedDataError reports that a node cannot catch up block by block from its chain data, and needs a state sync.
type outdatedDataError struct {
	height int64
	reason string
}

func (e *outdatedDataError) Error() string {
	return fmt.Sprintf("the chain data ends at height %d, but %s", e.height, e.reason)
}

// checkCatchUp returns an error if a node at the given height cannot catch up block by block.
func (r siblingReport) checkCatchUp(height int64) *outdatedDataError {
	switch {
	case resync.IsBeforeUpgrade(height, r.lastUpgradeHeight):
		return &outdatedDataError{height, fmt.Sprintf("the chain was upgraded at height %d", r.lastUpgradeHeight)}
	case r.earliestHeight > height+1:
		return &outdatedDataError{height, fmt.Sprintf("no peer has the blocks below height %d", r.earliestHeight)}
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
func (r siblingReport) newestUsableSnapshot() (newest snapshot) {
	canVerify := func(p sibling, height int64) bool {
		return p.Earliest <= height && height+blocksNeededAfterSnapshot <= p.Height && p.Height+maxReadyLag >= r.chainHeight
	}
	for _, p := range r.siblings {
		if p.offer == nil {
			continue
		}
		for _, offered := range p.offer.Heights {
			if offered > newest.height && offered >= r.lastUpgradeHeight && canVerify(p, offered) {
				newest = snapshot{height: offered, bytes: p.offer.Bytes}
			}
		}
	}
	for _, p := range r.siblings {
		if newest.height > 0 && canVerify(p, newest.height) && len(newest.servers) < maxLightClientServers {
			newest.servers = append(newest.servers, p)
		}
	}
	return newest
}

// shortestSnapshotInterval returns the shortest snapshot interval of the siblings, in blocks, or 0 if none of them
// takes snapshots. known is false if no sibling has answered.
func (r siblingReport) shortestSnapshotInterval() (blocks int64, known bool) {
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

// awaitSnapshot waits until a sibling offers a snapshot from after the last upgrade, and copies the code of contracts. It returns
// the RPC servers and the trusted block for the light client of the state sync. The hash of that block is read from a single
// sibling, which is safe because the same user operates all siblings.
func (d dataSupplier) awaitSnapshot(ctx context.Context, request nodeapi.ResyncRequest) (trustSource, error) {
	archiveAdvice := remedy.New("or use an archive: %s", remedy.Resync(d.config.Name).WithParameter(operation.ParamSnapshot, "URL"))
	var startHeight int64 // the chain's height when the wait began
	var reportedAt time.Time
	answeredAt := time.Now()
	for range ticks(ctx, retryInterval) {
		report := d.local.querySiblings(ctx)
		report.lastUpgradeHeight = max(report.lastUpgradeHeight, request.UpgradeHeight)
		if source, found := trustNewestSnapshot(ctx, report); found {
			return source, copyCodeFiles(ctx, d.config.Home, source.siblingHosts)
		}
		interval, known := report.shortestSnapshotInterval()
		detail := "waiting for a synced peer to report its snapshots"
		startHeight = cmp.Or(startHeight, report.chainHeight)
		switch {
		case !known && (len(d.local.peerHosts) == 0 || time.Since(answeredAt) > d.config.PeerTimeout):
			return trustSource{}, fault.New(fault.Transient, "no synced peer reports its state sync snapshots on port %d", ReadyPort).
				WithAdvice("check the other nodes with %s, %s", remedy.Status(), archiveAdvice)
		case !known: // keep waiting
		case interval == 0 || report.chainHeight > startHeight+2*interval+stallBlocks: // snapshots are off, or two are overdue
			return trustSource{}, fault.New(fault.Refused, "no peer offers a state sync snapshot").
				WithAdvice("set state-sync.snapshot-interval in app.toml of ConfigMap chain-settings and run %s, %s",
					remedy.Roll(), archiveAdvice)
		default:
			nextSnapshotHeight := (max(report.chainHeight-blocksNeededAfterSnapshot, report.lastUpgradeHeight-1)/interval + 1) * interval
			answeredAt = time.Now()
			detail = fmt.Sprintf("no peer offers a usable snapshot yet: the next one is due at height %d, and the chain is at %d",
				nextSnapshotHeight, report.chainHeight)
		}
		if time.Since(reportedAt) >= resync.ReportInterval {
			reportedAt = time.Now()
			d.volume.LogStatus(nodeapi.ResyncStatus{ID: request.ID, Phase: nodeapi.WaitingForSnapshot, Detail: detail})
		}
	}
	return trustSource{}, fmt.Errorf("wait for a snapshot: %w", context.Cause(ctx))
}

// trustNewestSnapshot returns the settings for the light client of a state sync. The trusted block is the block at the
// height of the newest usable snapshot. The light client can verify later snapshots from that block too.
func trustNewestSnapshot(ctx context.Context, report siblingReport) (source trustSource, found bool) {
	newest := report.newestUsableSnapshot()
	height, servers := newest.height, newest.servers
	if height == 0 {
		return source, false
	}
	hash, _, err := comet.New(comet.WithTimeout(requestTimeout)).BlockHash(ctx, servers[0].rpc, height)
	for _, p := range report.siblings { // a sibling that is behind may lack the code of the snapshot's contracts
		if p.Height > height {
			source.siblingHosts = append(source.siblingHosts, p.name)
		}
	}
	if len(servers) == 1 { // CometBFT requires two RPC servers, but accepts the same server twice
		servers = append(servers, servers[0])
	}
	for _, p := range servers {
		source.rpcServers = append(source.rpcServers, string(p.rpc))
	}
	source.trustedBlock = join.TrustedBlock{Height: height, Hash: hash}
	return source, err == nil
}
