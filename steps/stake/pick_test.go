package stake

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func queueOf(power int64, wanted ...int) *stakingQueue {
	return &stakingQueue{network: &v1alpha1.ValidatorNetwork{}, desired: wanted, powerPerStake: power}
}

// withCommits gives a census three commits, which the members have signed. The last member has only just joined.
func withCommits(c *census.Census, newcomer chain.Vote) *census.Census {
	for _, v := range c.Validators[:4] {
		c.ConsensusSet.Members = append(c.ConsensusSet.Members, *v.SetEntry)
	}
	for height := c.Height - 4; height < c.Height; height++ {
		votes := map[string]chain.Vote{"0": chain.VoteForBlock, "1": chain.VoteForBlock, "2": chain.VoteForBlock}
		if len(c.Commits) > 0 {
			votes["3"] = newcomer
		}
		c.Commits = append(c.Commits, chain.Commit{Height: height, Votes: votes})
	}
	return c
}

func TestABatchWaitsUntilThePreviousBatchSigns(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		vote chain.Vote
		edit func(*census.Census)
		want []string
	}{
		"it signs":                 {chain.VoteForBlock, func(*census.Census) {}, nil},
		"it does not sign":         {chain.VoteAbsent, func(*census.Census) {}, []string{"validator-3 to sign"}},
		"it has no pod":            {chain.VoteAbsent, func(c *census.Census) { c.Get(3).Pod = nil }, nil},
		"the chain makes no block": {chain.VoteAbsent, func(c *census.Census) { c.UsesNextBlockSet = true }, nil},
		"it is no newcomer":        {chain.VoteAbsent, func(c *census.Census) { c.Commits = c.Commits[1:] }, nil},
	} {
		found := withCommits(look(50, true), c.vote)
		c.edit(found)
		require.Equal(t, c.want, describeUnfinishedChanges(found), name)
	}
}

func TestAStakeThatCouldHaltTheChainIsRefused(t *testing.T) {
	t.Parallel()
	p, err := queueOf(200, 0, 1, 2, 3, 4).pickBatch(look(50, true))
	require.NoError(t, err)
	require.Zero(t, p.BatchSize)
	require.ErrorContains(t, p.Refusal, "could halt the chain")
}

func TestADesiredValidatorThatIsLeavingIsStakedAfterwards(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		status chain.Status
		wanted roster.Ordinals
		left   int
	}{
		"it is desired":     {chain.Unstaking, roster.Ordinals{0, 1, 2, 3}, 1},
		"it is not desired": {chain.Unstaking, roster.Ordinals{0, 1, 2}, 0},
		"it is jailed":      {chain.Jailed, roster.Ordinals{0, 1, 2, 3}, 0},
	} {
		found := look(50)
		found.Get(3).StakingRecord.Status = c.status
		p, err := queueOf(100, c.wanted...).pickBatch(found)
		require.NoError(t, err, name)
		require.Len(t, p.Remaining, c.left, name)
		require.Zero(t, p.BatchSize, name)
	}
}

func TestABatchDisplacesOnlyAValidatorThatTheChainCanSpare(t *testing.T) {
	t.Parallel()
	for power, spared := range map[int64]bool{10: true, 60: false} {
		found := withCommits(look(50, true), chain.VoteForBlock)
		found.ConsensusSet.Members = append(found.ConsensusSet.Members, chain.SetMember{Address: "external", Power: 100})
		for _, commit := range found.Commits {
			commit.Votes["external"] = chain.VoteForBlock
		}
		found.Power.Total, found.Power.Live = 500, 400
		q := queueOf(power, 0, 1, 2, 3, 4)
		now, _ := picked(t, q, found)
		require.Equal(t, []int{4}, now)
		require.Equal(t, spared, q.displaceable([]string{"external"}) == nil, "a stake of %d", power)
	}
}
