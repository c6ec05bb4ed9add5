package readiness

import (
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

// replaySample is one measurement of a node that executes old blocks.
type replaySample struct {
	at   time.Time
	node chain.Node
	head int64 // the chain's latest block; 0 if no synced node has reported it
}

// rateWindow is the number of samples that an estimate is based on. Later blocks may be larger than the first ones.
const rateWindow = 24

// replay estimates how long a node needs to catch up.
type replay struct {
	samples []replaySample // the oldest first
}

// add records a sample, and describes the progress for users.
func (r *replay) add(s replaySample) string {
	if n := len(r.samples); n > 0 && s.node.Height < r.samples[n-1].node.Height { // the node has started again
		r.samples = nil
	}
	r.samples = append(r.samples[max(0, len(r.samples)-rateWindow+1):], s)

	text := fmt.Sprintf("syncing blocks, at height %d", s.node.Height)
	remaining := r.remaining(s)
	if remaining <= 0 {
		return text
	}
	text += "; " + plan.Count(int(remaining), "block") + " behind"
	first := r.samples[0]
	gained := r.remaining(first) - remaining
	switch {
	case len(r.samples) == 1:
		return text
	case gained <= 0:
		return text + ", and not gaining on the chain"
	}
	perBlock := s.at.Sub(first.at) / time.Duration(gained)
	return fmt.Sprintf("syncing blocks, at height %d; %s to go", s.node.Height, census.Blocks(int(remaining), perBlock))
}

// remaining returns by how many blocks the node was behind at a sample; 0 if that is unknown. If a sample lacks the
// chain's height, it divides the age of the node's last block by the interval of the replayed blocks.
func (r *replay) remaining(s replaySample) int64 {
	first, last := r.samples[0], r.samples[len(r.samples)-1]
	if first.head > 0 && last.head > 0 {
		return s.head - s.node.Height
	}
	replayed := last.node.Height - first.node.Height
	if replayed == 0 {
		return 0
	}
	interval := last.node.BlockTime.Sub(first.node.BlockTime) / time.Duration(replayed)
	if interval <= 0 {
		return 0
	}
	return int64(s.at.Sub(s.node.BlockTime) / interval)
}
