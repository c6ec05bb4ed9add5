package chain_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// fresh is an Observer that was synced at a height, and has nothing below it.
type fresh struct {
	chain.Observer
	lowest int64
}

func (f fresh) Commits(_ context.Context, _ chain.Endpoint, from, to int64) (ks []chain.Commit, _ error) {
	if from < f.lowest {
		return nil, chain.PrunedError{Lowest: f.lowest}
	}
	for h := from; h <= to; h++ {
		ks = append(ks, chain.Commit{Height: h, Time: time.Unix(60*h, 0)})
	}
	return ks, nil
}

func TestANodeThatWasJustSyncedTellsOfTheFewBlocksThatItHas(t *testing.T) {
	t.Parallel()
	require.Equal(t, time.Minute, chain.QueryBlockInterval(t.Context(), fresh{lowest: 1000}, "", 1005))
	require.Zero(t, chain.QueryBlockInterval(t.Context(), fresh{lowest: 1004}, "", 1005), "one block has no pace")
	_, err := fresh{lowest: 1000}.Commits(t.Context(), "", 5, 1005)
	require.ErrorIs(t, err, chain.ErrPruned)
}

func TestTheFirstBlockHasTheTimeOfTheGenesis(t *testing.T) {
	t.Parallel()
	genesis := time.Unix(1700000000, 0)
	ks := []chain.Commit{{Height: 1, Time: genesis}}
	for h := range int64(3) {
		ks = append(ks, chain.Commit{Height: 2 + h, Time: genesis.Add(time.Hour + time.Duration(h)*time.Second)})
	}
	require.Equal(t, time.Second, chain.AverageInterval(ks))
	require.Equal(t, time.Second, chain.AverageInterval(ks[1:]))
	require.Zero(t, chain.AverageInterval(ks[:2]))
	require.Zero(t, chain.AverageInterval(nil))
}

func TestASingleHaltDoesNotChangeThePace(t *testing.T) {
	t.Parallel()
	pace := func(gaps ...int) time.Duration {
		ks := []chain.Commit{{Height: 10, Time: time.Unix(1700000000, 0)}}
		for i, gap := range gaps {
			ks = append(ks, chain.Commit{Height: ks[i].Height + 1, Time: ks[i].Time.Add(time.Duration(gap) * time.Second)})
		}
		return chain.AverageInterval(ks)
	}
	require.Equal(t, time.Second, pace(1, 1, 300, 1))
	require.Equal(t, 2*time.Second, pace(1, 1, 5, 1), "an absent proposer is part of the pace")
	require.Equal(t, 31*time.Second, pace(2, 60, 2, 60), "so are regular pauses")
	require.Equal(t, time.Minute, pace(60))
}
