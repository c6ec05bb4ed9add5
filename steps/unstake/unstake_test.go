package unstake

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// bonded is a set of n equal validators at height 50.
func bonded(n int) *census.Census {
	c := &census.Census{Height: 50, Power: quorum.Power{Total: int64(100 * n), Live: int64(100 * n)}}
	for o := range n {
		m := chain.SetMember{Address: fmt.Sprint(o), Power: 100}
		c.ConsensusSet.Members = append(c.ConsensusSet.Members, m)
		c.Validators = append(c.Validators, census.Validator{
			Ordinal: o, Identity: chain.Identity{Address: m.Address}, SetEntry: &m, StakingRecord: chain.StakingRecord{Status: chain.Bonded},
		})
	}
	return c
}

// A tombstoned validator keeps its status after its stake is withdrawn.
func TestATombstonedValidatorIsUnstakedOnce(t *testing.T) {
	t.Parallel()
	c := bonded(4)
	c.Validators = append(c.Validators, census.Validator{Ordinal: 4, Identity: chain.Identity{Address: "4"}, StakingRecord: chain.StakingRecord{Status: chain.Tombstoned}})

	withdrawn := map[int]int64{}
	p, err := pickBatch(&v1alpha1.ValidatorNetwork{}, c, roster.Ordinals{0, 1, 2, 3}, withdrawn)
	require.NoError(t, err)
	require.Len(t, p.Remaining, 1)
	require.Equal(t, 1, p.BatchSize)

	withdrawn[4] = 50
	p, err = pickBatch(&v1alpha1.ValidatorNetwork{}, c, roster.Ordinals{0, 1, 2, 3}, withdrawn)
	require.NoError(t, err)
	require.Empty(t, p.Remaining)
}

func TestAWithdrawalThatPutsNobodyOutIsNoLoop(t *testing.T) {
	t.Parallel()
	c := bonded(5)
	withdrawn := map[int]int64{4: 50}
	p, err := pickBatch(&v1alpha1.ValidatorNetwork{}, c, roster.Ordinals{0, 1, 2, 3}, withdrawn)
	require.NoError(t, err, "a node may tell of the block before")
	require.Contains(t, p.WaitReason, "validator-4")
	c.Height = 53
	_, err = pickBatch(&v1alpha1.ValidatorNetwork{}, c, roster.Ordinals{0, 1, 2, 3}, withdrawn)
	require.True(t, fault.HasCode(err, fault.Refused), "%v", err)
	require.ErrorContains(t, err, "validator-4 is still Bonded, with voting power 100, 3 blocks after its self-delegation was withdrawn")
}
