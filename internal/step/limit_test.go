package step_test

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step"
)

func TestLimitIsADurationOrBlocks(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]step.WaitLimit{
		"2m": {MinDuration: 2 * time.Minute}, "0s": {}, "20 blocks, at least 2m0s": {Blocks: 20, MinDuration: 2 * time.Minute},
	} {
		var l step.WaitLimit
		require.NoError(t, l.UnmarshalText([]byte(text)), text)
		require.Equal(t, want, l)
		var again step.WaitLimit
		require.NoError(t, again.UnmarshalText([]byte(l.String())))
		require.Equal(t, l, again)
	}
	require.Equal(t, 2*time.Minute, step.WaitLimit{Blocks: 20, MinDuration: 2 * time.Minute}.DurationFor(time.Second))
	require.Equal(t, 20*time.Minute, step.WaitLimit{Blocks: 20, MinDuration: 2 * time.Minute}.DurationFor(time.Minute))
	for _, bad := range []string{"", "soon", "-1s", "5", "20 blocks", "0 blocks, at least 2m", "-3 blocks, at least 2m", "20 blocks, at least soon"} {
		var l step.WaitLimit
		require.ErrorContains(t, l.UnmarshalText([]byte(bad)), "must be a duration such as 5m", bad)
		require.Zero(t, l)
	}
}

// beating is a chain whose blocks come at set times after its begin. Its two nodes
// agree on everything.
type beating struct {
	chain.Adapter
	begin time.Time
	times []time.Duration      // of block 101 and those after it
	phase chain.ConsensusPhase // between two blocks
	after chain.ConsensusPhase // the last one
	usual time.Duration        // that blocks took before; a second when 0
}

func (b *beating) Endpoints() []chain.Endpoint { return []chain.Endpoint{"one", "other"} }

func (b *beating) made() int {
	for i, at := range b.times {
		if time.Since(b.begin) < at {
			return i
		}
	}
	return len(b.times)
}

func (b *beating) Node(context.Context, chain.Endpoint) (chain.Node, error) {
	n := b.made()
	at := b.begin
	if n > 0 {
		at = b.begin.Add(b.times[n-1])
	}
	return chain.Node{Height: int64(100 + n), BlockTime: at}, nil
}

func (b *beating) Phase(context.Context, chain.Endpoint) (chain.ConsensusPhase, error) {
	if b.made() == len(b.times) {
		return b.after, nil
	}
	return b.phase, nil
}

// Commits are those of the chain before its begin.
func (b *beating) Commits(_ context.Context, _ chain.Endpoint, from, to int64) (ks []chain.Commit, _ error) {
	for h := from; h <= to; h++ {
		ks = append(ks, chain.Commit{Height: h, Time: b.begin.Add(time.Duration(h-100) * max(b.usual, time.Second))})
	}
	return ks, nil
}

// every returns the times of n blocks.
func every(interval time.Duration, n int) (times []time.Duration) {
	for i := range n {
		times = append(times, time.Duration(i+1)*interval)
	}
	return times
}

func TestAWaitForBlocksFollowsTheChainsPace(t *testing.T) {
	t.Parallel()
	limit := step.WaitLimit{Blocks: 20, MinDuration: 2 * time.Minute}
	for name, c := range map[string]struct {
		chain beating
		takes int64         // blocks until what is waited for
		ends  time.Duration // about
		text  string        // of the error; empty when it comes
	}{
		"a block a second":                     {beating{times: every(time.Second, 1000)}, 7, 7 * time.Second, ""},
		"a block a minute":                     {beating{times: every(time.Minute, 1000), phase: chain.PhaseCommitTimeout}, 7, 7 * time.Minute, ""},
		"a block in five minutes":              {beating{times: every(5*time.Minute, 1000), phase: chain.PhaseCommitTimeout}, 7, 35 * time.Minute, ""},
		"what doesn't come at a second":        {beating{times: every(time.Second, 1000)}, 999, 2 * time.Minute, "timed out after 2m0s"},
		"what doesn't come at a minute":        {beating{times: every(time.Minute, 1000), phase: chain.PhaseCommitTimeout}, 999, 20 * time.Minute, "timed out after 20m"},
		"a chain that halted":                  {beating{times: every(time.Second, 3)}, 7, 2 * time.Minute, "the chain is halted"},
		"a chain that waits for a transaction": {beating{times: every(time.Second, 3), after: chain.PhaseIdle}, 7, 2 * time.Minute, "only for transactions"},
		"an empty block in a minute at least":  {beating{times: every(time.Minute, 1000), phase: chain.PhaseIdle, usual: time.Minute}, 7, 7 * time.Minute, ""},
		"a second, then a minute between blocks": {beating{
			times: append(every(time.Second, 2), 62*time.Second, 122*time.Second, 182*time.Second, 242*time.Second, 302*time.Second, 362*time.Second), phase: chain.PhaseCommitTimeout, after: chain.PhaseCommitTimeout,
		}, 7, 302 * time.Second, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				a := &c.chain
				a.begin = time.Now()
				s := &step.Session{Now: time.Now, Log: slog.New(slog.DiscardHandler), Collector: census.Collector{Adapter: a}}
				asked := 0
				err := s.WaitOnBlocks(t.Context(), "proof", limit, 2*time.Second, func(_ context.Context, p *step.BlockMonitor) (step.PollResult, error) {
					asked++
					require.False(t, (p.IsHaltSuspected() || p.IsIdle()) && a.made() < len(a.times), "a chain that goes on doesn't stand still")
					n := a.made()
					return step.DoneIf(int64(n) >= c.takes, fmt.Sprintf("block %d of %d", n, c.takes)), nil
				})
				require.InDelta(t, c.ends.Seconds(), time.Since(a.begin).Seconds(), 0.05*c.ends.Seconds()+1, "%v", err)
				require.Less(t, asked, 450, "a slow chain isn't asked more often")
				if c.text == "" {
					require.NoError(t, err)
					return
				}
				require.True(t, fault.HasCode(err, fault.TimedOut), "%v", err)
				require.ErrorContains(t, err, c.text)
			})
		})
	}
}

func TestBlocksCountOnceWhenTheNodesTakeTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		// Every fourth proposer is absent, and its turn takes six seconds.
		a := &beating{begin: time.Now()}
		for i, at := 0, time.Duration(0); i < 1000; i++ {
			at += time.Second
			if i%4 == 3 {
				at += 5 * time.Second
			}
			a.times = append(a.times, at)
		}
		s := &step.Session{Now: time.Now, Log: slog.New(slog.DiscardHandler), Collector: census.Collector{Adapter: a}}
		err := s.WaitOnBlocks(t.Context(), "proof", step.WaitLimit{Blocks: 100, MinDuration: time.Second}, time.Second, func(context.Context, *step.BlockMonitor) (step.PollResult, error) {
			return step.Waiting("ever"), nil
		})
		require.True(t, fault.HasCode(err, fault.TimedOut), "%v", err)
		require.InDelta(t, 102, a.made(), 2)
	})
}
