package readiness

import (
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

// catchUpSample is one measurement of a node that executes old blocks.
type catchUpSample struct {
	at   time.Time
	node chain.Node
	head int64 // the chain's latest block; 0 if no synced node has reported it
}

// rateWindow is the number of samples that an estimate is based on. Older samples are dropped, because the sync rate
// changes with the size of the blocks.
const rateWindow = 24

// catchUpEstimator estimates how long a node needs to catch up.
type catchUpEstimator struct {
	samples []catchUpSample // the oldest first
}

// add records a sample, and describes the progress for users.
func (e *catchUpEstimator) add(sample catchUpSample) string {
	if count := len(e.samples); count > 0 && sample.node.Height < e.samples[count-1].node.Height { // the node's sync has started over
		e.samples = nil
	}
	e.samples = append(e.samples[max(0, len(e.samples)-rateWindow+1):], sample)

	text := fmt.Sprintf("syncing blocks, at height %d", sample.node.Height)
	remaining := e.blocksBehind(sample)
	if remaining <= 0 {
		return text
	}
	text += "; " + plan.CountNoun(int(remaining), "block") + " behind"
	first := e.samples[0]
	gained := e.blocksBehind(first) - remaining
	switch {
	case len(e.samples) == 1:
		return text
	case gained <= 0:
		return text + ", and not gaining on the chain"
	}
	perBlock := sample.at.Sub(first.at) / time.Duration(gained)
	return fmt.Sprintf("syncing blocks, at height %d; %s to go", sample.node.Height, census.FormatBlocks(int(remaining), perBlock))
}

// blocksBehind returns by how many blocks the node was behind at a sample, or 0 if that is unknown. Without the chain's
// height, it estimates the number: the age of the node's last block, divided by the time between the synced blocks.
func (e *catchUpEstimator) blocksBehind(sample catchUpSample) int64 {
	first, last := e.samples[0], e.samples[len(e.samples)-1]
	if first.head > 0 && last.head > 0 {
		return sample.head - sample.node.Height
	}
	replayed := last.node.Height - first.node.Height
	if replayed == 0 {
		return 0
	}
	interval := last.node.BlockTime.Sub(first.node.BlockTime) / time.Duration(replayed)
	if interval <= 0 {
		return 0
	}
	return int64(sample.at.Sub(sample.node.BlockTime) / interval)
}
