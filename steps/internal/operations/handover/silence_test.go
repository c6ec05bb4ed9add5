package handover

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// commits of the heights, of which the key signed those up to last.
func commits(from, to, last int64) (all []chain.Commit) {
	for h := from; h <= to; h++ {
		vote := chain.VoteAbsent
		if h <= last {
			vote = chain.VoteForNil // a vote for nil comes from a running signer, too
		}
		all = append(all, chain.Commit{Height: h, Votes: map[string]chain.Vote{"A": vote}})
	}
	return all
}

func TestAKeyIsSilent(t *testing.T) {
	t.Parallel()
	var q voteTracker
	q.observe(commits(91, 100, 98), "A", 101)
	require.Equal(t, 2, q.blocksWithoutVote())
	q.observe(commits(93, 102, 102), "A", 103)
	require.False(t, q.votedAfterStop(), "its last votes may show a little later")
	require.Zero(t, q.blocksWithoutVote())
	q.observe(commits(100, 109, 102), "A", 110)
	require.Equal(t, 7, q.blocksWithoutVote())
	q.observe(commits(115, 124, 102), "A", 125)
	require.Equal(t, 10, q.blocksWithoutVote(), "nobody looked at blocks 110 to 114")
	q.observe(commits(125, 134, 102), "A", 135)
	require.Equal(t, 20, q.blocksWithoutVote())
	require.False(t, q.votedAfterStop())
	q.observe(commits(126, 135, 135), "A", 136)
	require.True(t, q.votedAfterStop(), "something else has the key")
}

func TestTheFirstLookCountsOnlyWhatItSees(t *testing.T) {
	t.Parallel()
	var q voteTracker
	q.observe(commits(91, 100, 0), "A", 101)
	require.Equal(t, 10, q.blocksWithoutVote())
}

func TestSigningStateIsCometBFTs(t *testing.T) {
	t.Parallel()
	require.JSONEq(t, `{"height":"48231","round":0,"step":3}`, signingState(48231))
}
