package stake

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/steps/internal/staking"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

// look is a census of four validators that sign, and of new ones of which those
// that synced says have caught up.
func look(height int64, synced ...bool) *census.Census {
	c := &census.Census{Height: height, Power: quorum.Power{Total: 400, Live: 400}, NodeStates: &workload.NodeStates{}}
	for o := range 4 + len(synced) {
		v := census.Validator{Ordinal: o, Identity: chain.Identity{Address: fmt.Sprint(o)}, Pod: &corev1.Pod{}}
		v.Node = &chain.Node{Address: v.Identity.Address, Height: height, Peers: 3}
		v.StakingRecord.Status = chain.Unstaked
		if o < 4 {
			v.StakingRecord.Status, v.SetEntry = chain.Bonded, &chain.SetMember{Address: v.Identity.Address, Power: 100}
		} else if !synced[o-4] {
			v.Node.CatchingUp = true
		}
		c.Validators = append(c.Validators, v)
	}
	return c
}

// picked is who goes, or what is waited for.
func picked(t *testing.T, q *stakingQueue, c *census.Census) (now []int, waitFor string) {
	t.Helper()
	p, err := q.pickBatch(c)
	require.NoError(t, err)
	require.NoError(t, p.Refusal)
	if p.WaitReason != "" {
		return nil, p.WaitReason
	}
	for _, v := range p.Remaining[:p.BatchSize] {
		now = append(now, v.Ordinal)
	}
	return now, ""
}

func TestNodesThatStartDontKeepTheOthersWaiting(t *testing.T) {
	t.Parallel()
	q := &stakingQueue{network: &v1alpha1.ValidatorNetwork{}, desired: roster.Ordinals{0, 1, 2, 3, 4, 5, 6}, powerPerStake: 100}
	now, _ := picked(t, q, look(50, false, true, false))
	require.Equal(t, []int{5}, now, "the one that may go goes, whatever its ordinal")
	require.Equal(t, []int{4, 6}, q.starting)

	now, waits := picked(t, q, look(50, false, false, false))
	require.Empty(t, now)
	require.Empty(t, waits, "they are waited for as wait-ready does")
	require.Equal(t, []int{4, 5, 6}, q.starting)

	q.markSynced([]int{4, 6})
	_, waits = picked(t, q, look(50, false, false, false))
	require.Equal(t, "validator-5 to catch up: the node is catching up, at height 50 of 50", waits, "who was there already")
	require.Equal(t, []int{4, 6}, q.starting)
}

func TestABatchWaitsForNodesNoLongerThanAnotherBatchTakes(t *testing.T) {
	t.Parallel()
	q := &stakingQueue{network: &v1alpha1.ValidatorNetwork{}, desired: roster.Ordinals{0, 1, 2, 3, 4, 5, 6}, powerPerStake: 10}
	for _, height := range []int64{50, 51, 53} {
		now, waits := picked(t, q, look(height, true, true, false))
		require.Empty(t, now)
		require.Contains(t, waits, "validator-6 to be staked with the others: the node is catching up")
	}
	now, _ := picked(t, q, look(54, true, true, false))
	require.Equal(t, []int{4, 5}, now)

	q = &stakingQueue{network: &v1alpha1.ValidatorNetwork{}, desired: roster.Ordinals{0, 1, 2, 3, 4, 5, 6}, powerPerStake: 10}
	_, waits := picked(t, q, look(50, true, true, false))
	require.NotEmpty(t, waits)
	now, _ = picked(t, q, look(51, true, true, true))
	require.Equal(t, []int{4, 5, 6}, now, "all are there")

	joining := look(60, true, true, false)
	joining.Validators[4].StakingRecord.Status = chain.Bonded
	_, waits = picked(t, q, joining)
	require.Equal(t, "validator-4 (Bonded) to enter or leave the consensus set", waits)
	_, waits = picked(t, q, look(61, true, true, false))
	require.Contains(t, waits, "validator-6 to be staked with the others", "it counts from when the batch before has joined")
}

func TestWhoCantBeStakedDoesntKeepTheOthers(t *testing.T) {
	t.Parallel()
	q := &stakingQueue{network: &v1alpha1.ValidatorNetwork{}, desired: roster.Ordinals{0, 1, 2, 3, 4, 5, 6}, powerPerStake: 100, skipped: map[int]error{}}
	now, _ := picked(t, q, look(50, true, true, true))
	require.Equal(t, []int{4}, now)
	poor := fmt.Errorf("validator-4: %w", unsentError{fault.New(fault.Chain, "insufficient funds")})
	require.True(t, q.skipIfUnsent(4, poor))
	require.Equal(t, fault.Chain, fault.CodeOf(q.skipped[4]))
	now, _ = picked(t, q, look(51, true, true, true))
	require.Equal(t, []int{5}, now)
	require.False(t, q.skipIfUnsent(5, fault.New(fault.TimedOut, "transaction AB is in no block")), "it may still get into one")
}

func TestAFailureEndsTheStepOnlyIfItsTransactionMayBeInFlight(t *testing.T) {
	t.Parallel()
	poor, pending := fault.New(fault.Chain, "insufficient funds"), fault.New(fault.TimedOut, "transaction AB is in no block")
	for name, c := range map[string]struct {
		failures      map[int]error
		ends, skipped error
	}{
		"no failure":         {},
		"nothing was sent":   {failures: map[int]error{3: unsentError{poor}}, skipped: poor},
		"an unknown outcome": {failures: map[int]error{4: pending}, ends: pending},
		"both":               {failures: map[int]error{3: unsentError{poor}, 4: pending}, ends: pending, skipped: poor},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			var batch []census.Validator
			for _, o := range []int{2, 3, 4} {
				batch = append(batch, census.Validator{Ordinal: o, Identity: chain.Identity{Address: steptest.Address(o)}})
			}
			join := staking.BatchAction{RecordReceipt: staking.RecordJoin, Send: func(_ context.Context, _ *staking.Sender, v census.Validator, _ keys.Validator) (chain.Receipt, error) {
				err := c.failures[v.Ordinal]
				return chain.Receipt{Sent: err == nil}, err
			}}
			q := &stakingQueue{skipped: map[int]error{}}
			sent, err := q.sendBatch(t.Context(), f.Session(t), batch, join)
			require.ErrorIs(t, err, c.ends)
			require.NotErrorIs(t, err, poor)
			require.ErrorIs(t, q.errorsOfSkipped(), c.skipped)
			require.Equal(t, len(batch)-len(c.failures), sent)
		})
	}
}
