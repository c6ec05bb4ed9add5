package watch

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestAFrozenValidatorIsInTheMetricsWhileARunHoldsTheLock(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload.StatefulSet = "validator"
	n.Spec.Workload.Followers = []v1alpha1.FollowerSpec{{Name: "sentry"}, {Name: "rpc"}}
	now := time.Now()
	c := &census.Census{
		NodeStates: &workload.NodeStates{Layout: roster.LayoutOf(n)}, Height: 200, TakenAt: now, BlockTime: now.Add(-2 * time.Second), BlockInterval: time.Second,
		Commits:   []chain.Commit{{Height: 199, Votes: map[string]chain.Vote{"A": chain.VoteAbsent}}},
		Witnesses: []census.Witness{{Number: 1, Node: &chain.Node{Height: 200}}, {Number: 2, Err: errors.New("down")}},
		Validators: []census.Validator{
			{Identity: chain.Identity{Address: "A"}, SetEntry: &chain.SetMember{Power: 1}, Node: &chain.Node{Height: 160, BlockTime: now.Add(-42 * time.Second)}},
			{Ordinal: 1}, // neither staked nor running
		},
	}
	for i, height := range []int64{200, 160} {
		c.AuxiliaryNodes = append(c.AuxiliaryNodes, census.Validator{Ordinal: roster.FollowersOf(n)[i], Pod: &corev1.Pod{}, Node: &chain.Node{Height: height, Peers: 1}})
	}
	m := newMetrics()
	s := newSample(n, c)
	s.downtime = map[int]chain.Downtime{0: {Missed: 40, Allowed: 50}}
	m.live.current = s.toMetrics
	require.NotContains(t, scrape(t, m), "rollcall_validator_signing validator-0", "a standby")
	m.setLeader(true)
	values := scrape(t, m)
	require.Subset(t, values, map[string]float64{
		"rollcall_validator_signing validator-0": 0, "rollcall_validator_missed_blocks validator-0": 40, "rollcall_validator_blocks_until_jail validator-0": 10,
		"rollcall_validator_lag_blocks validator-0": 40, "rollcall_validator_node_stuck validator-0": 1,
		"rollcall_chain_last_block_age_seconds": 2, "rollcall_witness_up 1": 1, "rollcall_witness_up 2": 0,
		"rollcall_follower_up sentry": 1, "rollcall_follower_up rpc": 0, "rollcall_follower_lag_blocks rpc": 40,
	})
	require.NotContains(t, values, "rollcall_validator_signing validator-1")
}

func TestScrapesShareASampleAndNeverGetAnOldOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var taken atomic.Int64
		var failing atomic.Bool
		s := &sampler{log: slog.New(slog.DiscardHandler), takeSnapshot: func() (*metricSnapshot, error) {
			if taken.Add(1); failing.Load() {
				return nil, errors.New("the API server does not respond")
			}
			return &metricSnapshot{takenAt: time.Now()}, nil
		}}
		first := s.current()
		require.Same(t, first, s.current())
		require.EqualValues(t, 1, taken.Load())
		failing.Store(true)
		time.Sleep(minSampleInterval)
		require.Same(t, first, s.current(), "one failure leaves no gap")
		require.EqualValues(t, 2, taken.Load())
		time.Sleep(verdict.MaxAge)
		require.Nil(t, s.current())
	})
}
