package chain_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// paced tells of blocks that took so long each, and nothing else.
type paced time.Duration

func (p paced) Node(context.Context, chain.Endpoint) (chain.Node, error) {
	return chain.Node{}, errors.New("not asked")
}

func (p paced) Set(context.Context, chain.Endpoint, int64) (chain.Set, error) {
	return chain.Set{}, errors.New("not asked")
}

func (p paced) Commits(_ context.Context, _ chain.Endpoint, from, to int64) (ks []chain.Commit, _ error) {
	if p == 0 {
		return nil, errors.New("no answer")
	}
	for h := from; h <= to; h++ {
		ks = append(ks, chain.Commit{Height: h, Time: time.Unix(0, 0).Add(time.Duration(h) * time.Duration(p))})
	}
	return ks, nil
}

// phased is paced whose nodes tell their phase.
type phased struct {
	paced
	phase *chain.ConsensusPhase
}

func (p phased) Phase(context.Context, chain.Endpoint) (chain.ConsensusPhase, error) {
	return *p.phase, nil
}

func TestAStandstillIsTenBlockTimesWithoutABlock(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		interval, least, from time.Duration // from then on it stands
		unheard               bool
	}{
		"a fast chain has ten seconds":                        {interval: time.Millisecond, from: 10 * time.Second},
		"one of a second too":                                 {interval: time.Second, from: 10 * time.Second},
		"a slower one has ten of its block times":             {interval: 2 * time.Second, from: 20 * time.Second},
		"today's Pocket has ten minutes":                      {interval: time.Minute, from: 10 * time.Minute},
		"a chain whose nodes don't tell their phase has more": {interval: time.Second, from: 90 * time.Second, unheard: true},
		"a caller has more patience":                          {interval: time.Second, least: time.Minute, from: time.Minute},
		"or less, but not with a slow chain":                  {interval: time.Minute, least: time.Second, from: 10 * time.Minute},
		"nobody tells how long blocks take":                   {least: time.Minute, from: time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var o chain.Observer = paced(c.interval)
				if !c.unheard {
					o = phased{paced(c.interval), new(chain.ConsensusPhase)}
				}
				var s chain.HaltDetector
				require.False(t, s.IsHalted(t.Context(), o, "", c.least), "nothing seen yet")
				s.Observe(100, time.Now())
				require.Zero(t, s.BlocksSinceStart())
				time.Sleep(c.from - time.Millisecond)
				s.Observe(100, time.Now())
				require.False(t, s.IsHalted(t.Context(), o, "", c.least), "%s", s.TimeSinceProgress(time.Now()))
				time.Sleep(time.Millisecond)
				require.True(t, s.IsHalted(t.Context(), o, "", c.least))
				s.Observe(101, time.Now())
				require.EqualValues(t, 1, s.BlocksSinceStart())
				require.False(t, s.IsHalted(t.Context(), o, "", c.least))
				time.Sleep(c.from)
				s.Observe(99, time.Now()) // a node that lags says nothing
				require.True(t, s.IsHalted(t.Context(), o, "", c.least))
				require.False(t, s.IsIdle())
			})
		})
	}
}

func TestAChainThatBecomesSlowDoesNotStand(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		now := chain.PhaseCommitTimeout
		o := phased{paced(time.Second), &now} // as its last blocks were
		var s chain.HaltDetector
		s.Observe(100, time.Now())
		for range 300 { // five minutes until the next block
			time.Sleep(time.Second)
			require.False(t, s.IsHalted(t.Context(), o, "", 0))
		}
		now = chain.PhaseDeciding // and that one doesn't come
		time.Sleep(20 * time.Second)
		require.True(t, s.IsHalted(t.Context(), o, "", 0))
	})
}

func TestAChainThatWaitsForATransactionIsIdle(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		now := chain.PhaseIdle
		o := phased{paced(time.Second), &now}
		var s chain.HaltDetector
		s.Observe(100, time.Now())
		time.Sleep(10 * time.Second)
		require.True(t, s.IsHalted(t.Context(), o, "", 0), "no block is to be expected")
		require.True(t, s.IsIdle())
		s.Observe(101, time.Now())
		require.False(t, s.IsIdle())
	})
}

func TestTheTimeSinceTheGenesisIsNoGap(t *testing.T) {
	t.Parallel()
	commits := []chain.Commit{{Height: 1, Time: time.Unix(0, 0)}, {Height: 2, Time: time.Unix(60, 0)}, {Height: 3, Time: time.Unix(62, 0)}}
	require.Equal(t, []time.Duration{2 * time.Second}, chain.BlockIntervals(commits))
}
