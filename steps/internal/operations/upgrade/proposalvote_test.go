package upgrade

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestTheProposedHeightFollowsTheVote(t *testing.T) {
	t.Parallel()
	// A proposer was down, so the average is twice the usual second.
	c := &census.Census{Height: 100, BlockInterval: 2 * time.Second}
	for _, second := range []int64{0, 1, 6, 7, 8} {
		c.Commits = append(c.Commits, chain.Commit{Time: time.Unix(second, 0)})
	}
	height, err := proposedHeight(c, 10*time.Minute, Target{})
	require.NoError(t, err)
	require.EqualValues(t, 100+600+60+10+10, height)

	height, err = proposedHeight(c, 10*time.Minute, Target{Height: 5000})
	require.NoError(t, err)
	require.EqualValues(t, 5000, height)

	_, err = proposedHeight(c, 10*time.Minute, Target{Height: 700})
	require.Equal(t, fault.Refused, fault.CodeOf(err))
	_, err = proposedHeight(c, 2*time.Second, Target{})
	require.ErrorContains(t, err, "the voting period of 2s is shorter")
}

func TestOneFastBlockDoesNotForbidAHeightSoonAfterALongVote(t *testing.T) {
	t.Parallel()
	const period, blocksOfTheVote = 48 * time.Hour, 28_800
	c := &census.Census{Height: 100, BlockInterval: 6 * time.Second}
	for _, second := range []int64{0, 6, 8, 18, 24, 30} {
		c.Commits = append(c.Commits, chain.Commit{Time: time.Unix(second, 0)})
	}
	chosen, err := proposedHeight(c, period, Target{})
	require.NoError(t, err)
	require.Greater(t, chosen, int64(3*blocksOfTheVote))

	height, err := proposedHeight(c, period, Target{Height: blocksOfTheVote + 1000})
	require.NoError(t, err)
	require.EqualValues(t, blocksOfTheVote+1000, height)

	_, err = proposedHeight(c, period, Target{Height: blocksOfTheVote + 100})
	require.Equal(t, fault.Refused, fault.CodeOf(err))
}
