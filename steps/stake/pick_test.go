package stake

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func queueOf(power int64, wanted ...int) *queue {
	return &queue{network: &v1alpha1.ValidatorNetwork{}, wanted: wanted, power: power}
}

// withCommits gives a census three commits, which the members have signed. The last member has only just joined.
func withCommits(c *census.Census, newcomer chain.Vote) *census.Census {
	for _, v := range c.Validators[:4] {
		c.Set.Members = append(c.Set.Members, *v.Member)
	}
	for height := c.Height - 4; height < c.Height; height++ {
		votes := map[string]chain.Vote{"0": chain.ForBlock, "1": chain.ForBlock, "2": chain.ForBlock}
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
		"it signs":                 {chain.ForBlock, func(*census.Census) {}, nil},
		"it does not sign":         {chain.Absent, func(*census.Census) {}, []string{"validator-3 to sign"}},
		"it has no pod":            {chain.Absent, func(c *census.Census) { c.Get(3).Pod = nil }, nil},
		"the chain makes no block": {chain.Absent, func(c *census.Census) { c.Next = true }, nil},
		"it is no newcomer":        {chain.Absent, func(c *census.Census) { c.Commits = c.Commits[1:] }, nil},
	} {
		found := withCommits(look(50, true), c.vote)
		c.edit(found)
		require.Equal(t, c.want, unproven(found), name)
	}
}

func TestAStakeThatCouldHaltTheChainIsRefused(t *testing.T) {
	t.Parallel()
	p, err := queueOf(200, 0, 1, 2, 3, 4).pick(look(50, true))
	require.NoError(t, err)
	require.Zero(t, p.May)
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
		found.Get(3).Record.Status = c.status
		p, err := queueOf(100, c.wanted...).pick(found)
		require.NoError(t, err, name)
		require.Len(t, p.Left, c.left, name)
		require.Zero(t, p.May, name)
	}
}

func TestABatchDisplacesOnlyAValidatorThatTheChainCanSpare(t *testing.T) {
	t.Parallel()
	for power, spared := range map[int64]bool{10: true, 60: false} {
		found := withCommits(look(50, true), chain.ForBlock)
		found.Set.Members = append(found.Set.Members, chain.Member{Address: "external", Power: 100})
		for _, commit := range found.Commits {
			commit.Votes["external"] = chain.ForBlock
		}
		found.Power.Total, found.Power.Live = 500, 400
		q := queueOf(power, 0, 1, 2, 3, 4)
		now, _ := picked(t, q, found)
		require.Equal(t, []int{4}, now)
		require.Equal(t, spared, q.displace([]string{"external"}) == nil, "a stake of %d", power)
	}
}
