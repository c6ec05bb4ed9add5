package census

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// histories are nodes by endpoint, each with the first block that it has. All of them
// know the same chain, whose one member is A.
type histories struct {
	chain.Adapter
	lowest map[chain.Endpoint]int64
}

func (h histories) Set(_ context.Context, e chain.Endpoint, height int64) (chain.Set, error) {
	if h.lowest[e] == 0 {
		return chain.Set{}, fault.New(fault.Transient, "no answer")
	}
	return chain.Set{Height: height, Members: []chain.SetMember{{Address: "A", Power: 1}}}, nil
}

func (h histories) Commits(_ context.Context, e chain.Endpoint, from, to int64) (ks []chain.Commit, _ error) {
	lowest := h.lowest[e]
	if from < lowest {
		return nil, fault.New(fault.Chain, "ask: %w", chain.PrunedError{Lowest: lowest})
	}
	for ; from <= to; from++ {
		ks = append(ks, chain.Commit{Height: from, Time: time.Unix(from, 0), Votes: map[string]chain.Vote{"A": chain.VoteForBlock}})
	}
	return ks, nil
}

// taker knows validators 0 and up, whose nodes are at the heights.
func taker(a chain.Adapter, heights ...int64) (*Collector, *Census) {
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Chain.RPC, n.Spec.Workload.StatefulSet = "http://{pod}", "v"
	c := &Census{}
	for o, h := range heights {
		c.Validators = append(c.Validators, Validator{
			Ordinal: o, Pod: &corev1.Pod{}, Identity: chain.Identity{Address: string(rune('A' + o))},
			Node: &chain.Node{Height: h, Peers: 2, Address: string(rune('A' + o))},
		})
	}
	return &Collector{Network: n, Adapter: a}, c
}

func TestWitnessesWithoutAllBlocks(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		lowest  [2]int64 // of the nodes, the most advanced first; 0: it doesn't answer
		height  int64
		from, n int64 // of the commits that are found
	}{
		"all blocks":                          {[2]int64{1, 1}, 1000, 990, 10},
		"the best node was just state-synced": {[2]int64{997, 1}, 1000, 989, 10},
		"both were":                           {[2]int64{997, 995}, 1000, 995, 4},
		"a tie keeps the newer commits":       {[2]int64{997, 996}, 1000, 997, 3},
		"the best node doesn't tell":          {[2]int64{0, 1}, 1000, 989, 10},
		"a chain that began with block 1000":  {[2]int64{1000, 1000}, 1005, 1000, 5},
		"the first block of such a chain":     {[2]int64{1000, 1000}, 1000, 0, 0},
		"a young chain":                       {[2]int64{1, 1}, 4, 1, 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := histories{lowest: map[chain.Endpoint]int64{"http://v-0": c.lowest[0], "http://v-1": c.lowest[1]}}
			k, found := taker(a, c.height, c.height-1)
			if c.lowest[0] == 1000 {
				k, found = taker(a, c.height, c.height)
			}
			require.NoError(t, k.readConsensus(t.Context(), found, Options{}))
			require.Len(t, found.Commits, int(c.n))
			if c.n > 0 {
				require.Equal(t, c.from, found.Commits[0].Height)
				require.True(t, found.CountsAsLive("A"))
			}
		})
	}
	k, found := taker(histories{}, 10, 10)
	require.True(t, fault.HasCode(k.readConsensus(t.Context(), found, Options{}), fault.Transient), "nobody answers")
}

func TestALoneValidatorIsItsOwnWitness(t *testing.T) {
	t.Parallel()
	a := histories{lowest: map[chain.Endpoint]int64{"http://v-0": 1, "http://v-1": 1}}
	k, found := taker(a, 100)
	found.Validators[0].Node.Peers = 0
	require.NoError(t, k.readConsensus(t.Context(), found, Options{}))
	require.Equal(t, []int{0}, found.SyncedNodes())

	k, found = taker(a, 100, 100)
	found = &Census{Validators: found.Validators[1:]} // it isn't the member
	found.Validators[0].Node.Peers = 0
	require.ErrorContains(t, k.readConsensus(t.Context(), found, Options{}), "no validator's node has caught up")
}

func TestAChainThatBeganAnewIsTold(t *testing.T) {
	t.Parallel()
	k, found := taker(nil, 40, 38)
	for _, height := range []int64{0, 40, 50, 51, 12000} {
		ok := height <= 50
		k.Network.Status.Height = height
		err := k.checkChainHeight(found)
		require.Equal(t, ok, err == nil, "%d: %v", height, err)
		require.True(t, ok || fault.HasCode(err, fault.Refused))
	}
	require.ErrorContains(t, k.checkChainHeight(found), "restarted with the same chain ID")
	found.Validators[1].Node.CatchingUp = true
	require.NoError(t, k.checkChainHeight(found), "nodes that catch up tell no heights")
}

func TestANodeThatLagsBesideNodesThatAreDownShowsNoReset(t *testing.T) {
	t.Parallel()
	k, found := taker(nil, 40, 40)
	k.Network.Status.Height = 100
	down := &found.Validators[1]
	down.Node, down.NodeErr, down.Pod = nil, errors.New("connection refused"), &corev1.Pod{}
	require.Equal(t, fault.Transient, fault.CodeOf(k.checkChainHeight(found)))
}

func TestARotatedKeyIsItsValidators(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		record chain.StakingRecord
		others []string
		want   string
	}{
		"the chain has swapped it":            {chain.StakingRecord{Status: chain.Bonded, Address: "NEW", Foreign: true}, []string{"X", "NEW"}, "NEW"},
		"the record has the roster's":         {chain.StakingRecord{Status: chain.Bonded, Address: "A"}, []string{"X"}, "A"},
		"the record's isn't in the set":       {chain.StakingRecord{Status: chain.Unstaking, Address: "OLD", Foreign: true}, []string{"X"}, "A"},
		"another validator has that operator": {chain.StakingRecord{Status: chain.Bonded, Address: "B", Foreign: true}, nil, "A"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			found := &Census{Validators: []Validator{{Identity: chain.Identity{Address: "A"}, StakingRecord: c.record}}}
			for _, a := range c.others {
				found.UnmanagedValidators = append(found.UnmanagedValidators, chain.SetMember{Address: a, Power: 7})
			}
			found.adoptRotatedKey(&found.Validators[0])
			require.Equal(t, c.want != "A", found.Validators[0].PreviousAddress == "A")
			require.Equal(t, c.want, found.Validators[0].Identity.Address)
			for _, m := range found.UnmanagedValidators {
				require.NotEqual(t, c.want, m.Address)
			}
			if c.want == "NEW" {
				require.EqualValues(t, 7, found.Validators[0].Power())
			}
		})
	}
}
