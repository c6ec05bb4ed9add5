package node

import (
	"fmt"
	"time"

	chains "github.com/rollcall-dev/rollcall/internal/chain"
)

// This file tracks whether the node keeps up with its peers. The result decides whether the pod is ready, and whether
// the node's settings (config.toml and app.toml) work or must be rolled back.

const (
	// maxInSyncLag is how many blocks a node may be behind its peers and still count as in sync.
	maxInSyncLag = 2
	// blocksToProveSettings is for how many blocks a node must stay in sync to prove that its settings work.
	blocksToProveSettings = 3
	// blocksToProveChangedSettings applies instead of blocksToProveSettings if the settings have changed. Changed settings need a
	// longer test for two reasons. Once they pass, they overwrite the saved copy of the last settings that worked. Also, even a node
	// that is far too slow stays in sync for its first few blocks.
	blocksToProveChangedSettings = 10
	// A node is not ready once it has been more than maxReadyLag blocks behind for lagGrace.
	maxReadyLag = 5
	lagGrace    = 3 * time.Second
	// A node has stalled when it has made no progress for stallTime, and its peers have committed stallBlocks. These values are chosen
	// so that, with a block time of one second, a stalled validator misses at most 60 blocks, including those during its restart.
	stallTime   = 20 * time.Second
	stallBlocks = 20
	// A node that loads a large database does not answer RPC yet, and so shows no progress. Its stall timeout is
	// extended by startupFactor times the duration of its previous startup.
	startupFactor = 4
)

// sample is one poll of the node and its peers.
type sample struct {
	takenAt time.Time
	// status is the status of the local node. It is nil if the node's RPC did not answer.
	status *chains.Node
	// peerHeight is the highest block of any peer; 0 when no peer has answered.
	peerHeight int64
}

// progress tracks, from a series of samples, whether a node keeps up with its peers.
type progress struct {
	startedAt time.Time
	// previousStartupTime is how long the node took to answer RPC at its previous start. startupTime is the same
	// duration for this start, or 0 while the node has not answered.
	previousStartupTime, startupTime time.Duration
	latest                           sample
	// height is the node's highest block.
	height int64
	// lastProgress is the last sample in which the node was in sync or was catching up with its peers.
	// lagAtLastProgress is how many blocks the node was behind in that sample.
	lastProgress      sample
	lagAtLastProgress int64
	// inSyncSinceHeight is the height since which the node has been in sync. It is 0 while the node is not in sync.
	inSyncSinceHeight int64
	// behindSince is when the node fell more than maxReadyLag blocks behind. It is zero while the node is closer.
	behindSince time.Time
	// startActivity shows whether a chain binary that does not answer RPC yet is still working.
	startActivity startActivity
}

// add updates the progress with a new sample.
func (p *progress) add(s sample) {
	p.latest = s
	noPeerHeightYet := p.lastProgress.peerHeight == 0
	if noPeerHeightYet { // a stall is measured from the first sample that has a peer's height
		p.lastProgress = s
	}
	if s.status == nil {
		return
	}
	lag := s.peerHeight - s.status.Height
	isFirstAnswer := p.startupTime == 0
	if isFirstAnswer {
		p.startupTime = max(s.takenAt.Sub(p.startedAt), time.Millisecond)
	}
	gainedOnPeers := lag <= maxInSyncLag || lag < p.lagAtLastProgress
	blockSyncing := s.status.CatchingUp && s.status.Height > p.height
	madeProgress := gainedOnPeers || blockSyncing
	if isFirstAnswer || noPeerHeightYet || madeProgress {
		p.lastProgress, p.lagAtLastProgress = s, lag
	}
	p.height = max(p.height, s.status.Height)
	switch {
	case s.status.CatchingUp || lag > maxInSyncLag:
		p.inSyncSinceHeight = 0
	case p.inSyncSinceHeight == 0:
		p.inSyncSinceHeight = s.status.Height
	}
	switch {
	case lag <= maxReadyLag:
		p.behindSince = time.Time{}
	case p.behindSince.IsZero():
		p.behindSince = s.takenAt
	}
}

// stayedInSync reports whether the node has been in sync with its peers for a number of blocks.
func (p *progress) stayedInSync(blocks int64) bool {
	return p.inSyncSinceHeight > 0 && p.height >= p.inSyncSinceHeight+blocks
}

// describeLag returns why the node is too far behind its peers to be ready; empty if it is not.
func (p *progress) describeLag() string {
	if p.behindSince.IsZero() || p.latest.takenAt.Sub(p.behindSince) < lagGrace {
		return ""
	}
	return fmt.Sprintf("at height %d, behind its peers at height %d", p.height, p.latest.peerHeight)
}

// describeStall describes how the node has failed to keep up while its peers advanced. It is empty if the node has not
// stalled.
func (p *progress) describeStall() string {
	timeout := stallTime
	problem := fmt.Sprintf("the node did not catch up from height %d", p.height)
	if p.startupTime == 0 {
		timeout += startupFactor * p.previousStartupTime
		problem = "the node's RPC did not answer"
	}
	if p.lastProgress.peerHeight == 0 || p.latest.peerHeight-p.lastProgress.peerHeight < stallBlocks || p.latest.takenAt.Sub(p.lastProgress.takenAt) < timeout {
		return ""
	}
	// A binary that is still busy with its startup gets more time, as long as the validator does not risk being jailed.
	if p.startupTime == 0 && p.deservesMoreStartupTime(timeout) {
		return ""
	}
	return fmt.Sprintf("%s while its peers advanced from height %d to %d", problem, p.lastProgress.peerHeight, p.latest.peerHeight)
}
