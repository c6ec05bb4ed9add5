package unstake

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestHowManyValidatorsLeaveAtOnce(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		bonded, silent, batch int
		wanted                roster.Ordinals
		refused               bool
	}{
		"a third of the power":           {bonded: 7, wanted: roster.Ordinals{0, 1, 2, 3}, batch: 2},
		"none without a fault to spare":  {bonded: 5, silent: 1, wanted: roster.Ordinals{0, 1, 2, 3}, refused: true},
		"none if all are still required": {bonded: 2, wanted: roster.Ordinals{0, 1}},
	} {
		found, votes := bonded(c.bonded), map[string]chain.Vote{}
		for _, m := range found.ConsensusSet.Members[c.silent:] {
			votes[m.Address] = chain.VoteForBlock
		}
		found.Commits, found.Power.Live = []chain.Commit{{Height: 47, Votes: votes}, {Height: 48, Votes: votes}, {Height: 49, Votes: votes}}, int64(100*len(votes))
		n := &v1alpha1.ValidatorNetwork{}
		n.Spec.Safety.FaultBudget = new(int32(1))
		p, err := pickBatch(n, found, c.wanted, nil)
		require.NoError(t, err, name)
		require.Equal(t, c.batch, p.BatchSize, name)
		require.Equal(t, c.refused, p.Refusal != nil, name)
	}
}

func TestTheLastValidatorIsNeverUnstaked(t *testing.T) {
	t.Parallel()
	_, err := pickBatch(&v1alpha1.ValidatorNetwork{}, bonded(1), nil, nil)
	require.ErrorContains(t, err, "cannot unstake the last validator")
}
