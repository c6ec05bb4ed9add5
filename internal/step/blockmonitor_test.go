package step

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
)

// answers is an adapter whose node tells one height after the other; 0 is an error,
// and a height below it is one of a node that catches up. The last one stays.
type answers struct {
	chain.Adapter
	heights []int64
	asked   atomic.Int32
}

func (a *answers) Endpoints() []chain.Endpoint { return []chain.Endpoint{"one", "other"} }

func (a *answers) Node(context.Context, chain.Endpoint) (chain.Node, error) {
	h := a.heights[min(int(a.asked.Add(1)), len(a.heights))-1]
	if h == 0 {
		return chain.Node{}, errors.New("no answer")
	}
	return chain.Node{Height: max(h, -h), CatchingUp: h < 0}, nil
}

func TestStepsOfOneProcessKnowThatTheChainMakesBlocks(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		heights []int64
		want    int64
	}{
		"a block came":                          {[]int64{5, 5, 6}, 5},
		"no block came":                         {[]int64{5, 5, 5}, 0},
		"another node is ahead of the one lost": {[]int64{5, 0, 6}, 0},
		"and makes blocks":                      {[]int64{5, 0, 6, 7}, 6},
		"a node that lags tells nothing":        {[]int64{5, 4, 5}, 0},
		"a node that replays tells nothing":     {[]int64{-5, -6, -7}, 0},
		"the end of its replay is no new block": {[]int64{-5, -6, 7}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := &answers{heights: c.heights}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			s := (&Session{Collector: census.Collector{Adapter: a}}).ShareStateAcrossSteps()
			s.TrackHeightForNextStep(ctx)
			require.Eventually(t, func() bool { return int(a.asked.Load()) > len(c.heights) }, 10*time.Second, 10*time.Millisecond)
			now := time.Now()
			require.Equal(t, c.want, s.recentHeight.heightIfFresh(now))
			require.Zero(t, s.recentHeight.heightIfFresh(now.Add(recentHeightTTL+time.Second)), "it may have stopped since")
		})
	}
	alone := &Session{}
	alone.TrackHeightForNextStep(t.Context()) // asks nobody
	require.Zero(t, alone.recentHeight.heightIfFresh(time.Now()))
}

// The first block after the genesis or a halt seems to have taken very long, and so does the block
// after one for which CometBFT has reported the Unix epoch.
func TestOneLongGapBetweenBlockTimesDoesNotSuspendAWait(t *testing.T) {
	t.Parallel()
	now := time.Now()
	p := &BlockMonitor{recentHeight: &recentHeight{}}
	block := func(gap time.Duration) {
		p.countNewBlocks(nodeSample{chain.Node{Height: 5, BlockTime: now.Add(-gap)}, now}, chain.Node{Height: 6, BlockTime: now})
	}
	block(now.Sub(time.Unix(0, 0)))
	require.Less(t, waitSpec{pollInterval: time.Second, blocks: p}.nextPollDelay(0), 4*time.Second)
	require.Zero(t, p.recentHeight.heightIfFresh(now.Add(2*time.Minute)), "the chain may have halted again")

	for range 3 {
		block(5 * time.Minute)
	}
	require.Equal(t, 5*time.Minute, p.Interval(), "a chain that is always slow")
}
