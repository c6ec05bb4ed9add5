package census

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// fakeNodes all report one height.
type fakeNodes struct {
	chain.Adapter
	height int64
}

func (f fakeNodes) Node(context.Context, chain.Endpoint) (chain.Node, error) {
	return chain.Node{Height: f.height}, nil
}

// fakePhases are fakeNodes that also report a phase each.
type fakePhases struct {
	fakeNodes
	phases [3]chain.ConsensusPhase
}

func (f fakePhases) Phase(_ context.Context, e chain.Endpoint) (chain.ConsensusPhase, error) {
	return f.phases[e[len(e)-1]-'0'], nil
}

func TestAHaltIsDistinguishedFromSlowAndIdleChains(t *testing.T) {
	t.Parallel()
	const head = 100
	phases := func(height int64, p ...chain.ConsensusPhase) chain.Adapter {
		return fakePhases{fakeNodes{height: height}, [3]chain.ConsensusPhase(p)}
	}
	deciding := phases(head, chain.PhaseDeciding, chain.PhaseDeciding, chain.PhaseDeciding)
	idle := phases(head, chain.PhaseIdle, chain.PhaseIdle, chain.PhaseIdle)
	for name, c := range map[string]struct {
		nodes         chain.Adapter
		interval, age time.Duration
		change        func(*Census)
		want          ChainProgress
	}{
		"a recent block":                     {nodes: deciding, interval: time.Second, age: 2 * time.Second},
		"several absent proposers in a row":  {nodes: deciding, interval: time.Second, age: 25 * time.Second},
		"no block for a minute":              {nodes: deciding, interval: time.Second, age: time.Minute, want: ChainHalted},
		"a slow chain within its threshold":  {nodes: deciding, interval: time.Minute, age: 11 * time.Minute},
		"a slow chain beyond its threshold":  {nodes: deciding, interval: time.Minute, age: 12 * time.Minute, want: ChainHalted},
		"a chain that has just become slow":  {nodes: phases(head, chain.PhaseCommitTimeout, chain.PhaseCommitTimeout, chain.PhaseCommitTimeout), interval: time.Second, age: time.Hour},
		"a halt with one restarted node":     {nodes: phases(head, chain.PhaseCommitTimeout, chain.PhaseDeciding, chain.PhaseDeciding), interval: time.Second, age: time.Hour, want: ChainHalted},
		"an idle chain":                      {nodes: idle, interval: time.Second, age: time.Hour, want: ChainAwaitingTx},
		"an idle chain with one failed node": {nodes: phases(head, chain.PhaseDeciding, chain.PhaseIdle, chain.PhaseIdle), interval: time.Second, age: time.Hour, want: ChainAwaitingTx},
		"an idle chain without a quorum": {nodes: idle, interval: time.Second, age: time.Hour, want: ChainHalted, change: func(c *Census) {
			c.Validators[2].Pod, c.Validators[3].Pod = nil, nil
		}},
		"a local clock that is ahead": {nodes: phases(head+1, chain.PhaseDeciding, chain.PhaseDeciding, chain.PhaseDeciding), interval: time.Second, age: time.Hour},
		"a second halt soon after a long one": {nodes: deciding, interval: time.Second, age: time.Minute, want: ChainHalted, change: func(c *Census) {
			c.Commits[0].Time = c.Commits[0].Time.Add(-24 * time.Hour)
		}},
		"nodes without phases get more time": {nodes: fakeNodes{height: head}, interval: time.Second, age: time.Minute},
		"a halt of nodes without phases":     {nodes: fakeNodes{height: head}, interval: time.Second, age: 2 * time.Minute, want: ChainHalted},
		"a chain without block times":        {nodes: deciding, change: func(c *Census) { c.BlockTime = time.Time{} }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				k, found := taker(c.nodes, head, head, head, head)
				found.Height, found.TakenAt, found.BlockTime = head, time.Now(), time.Now().Add(-c.age)
				found.Power = quorum.Power{Total: 4, Live: 4}
				for i := range found.Validators {
					found.Validators[i].SetEntry = &chain.SetMember{Power: 1}
				}
				for h := int64(head - CommitWindow); h < head; h++ {
					found.Commits = append(found.Commits, chain.Commit{Height: h, Time: found.BlockTime.Add(time.Duration(h-head) * c.interval)})
				}
				if c.change != nil {
					c.change(found)
				}
				got, err := k.detectChainProgress(t.Context(), found)
				require.NoError(t, err)
				require.Equal(t, c.want, got)
			})
		})
	}
}

func TestAStuckNodeLagsInBothBlocksAndTime(t *testing.T) {
	t.Parallel()
	head := chain.Node{Height: 100, BlockTime: time.Unix(1700000000, 0)}
	old := head.BlockTime.Add(-time.Hour)
	for name, c := range map[string]struct {
		node  *chain.Node
		stuck bool
	}{
		"three blocks and an hour behind": {&chain.Node{Height: 97, BlockTime: old}, true},
		"two blocks behind after a halt":  {&chain.Node{Height: 98, BlockTime: old}, false},
		"three recent blocks behind":      {&chain.Node{Height: 97, BlockTime: head.BlockTime.Add(-3 * time.Second)}, false},
		"catching up":                     {&chain.Node{Height: 97, BlockTime: old, CatchingUp: true}, false},
		"no block yet":                    {&chain.Node{}, false},
		"no response":                     {nil, false},
	} {
		found := &Census{Height: head.Height, BlockTime: head.BlockTime}
		require.False(t, found.IsNodeStuck(Validator{Node: c.node}), "%s, without a witness", name)
		found.Witnesses = []Witness{{Node: &head}}
		require.Equal(t, c.stuck, found.IsNodeStuck(Validator{Node: c.node}), name)
	}
}

func TestAMarkedErrorKeepsItsTextAndCode(t *testing.T) {
	t.Parallel()
	cause := fault.New(fault.Transient, "no answer").WithAdvice("check the pods")
	var err error = noConsensusDataError{cause}
	require.ErrorIs(t, err, ErrNoConsensusData)
	require.EqualError(t, err, cause.Error())
	require.Equal(t, fault.Transient, fault.CodeOf(err))
	require.NotErrorIs(t, cause, ErrNoConsensusData)
}
