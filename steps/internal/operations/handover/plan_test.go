package handover

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// fakeCommits is a node that has the blocks from lowest on, in one of which key A has voted.
type fakeCommits struct {
	chain.Adapter
	lowest, voted int64
	err           error
}

func (f fakeCommits) Commits(_ context.Context, _ chain.Endpoint, from, to int64) (all []chain.Commit, _ error) {
	if f.err != nil {
		return nil, f.err
	}
	if from < f.lowest {
		return nil, chain.PrunedError{Lowest: f.lowest}
	}
	for h := from; h <= to; h++ {
		all = append(all, chain.Commit{Height: h})
		if h == f.voted {
			all[len(all)-1].Votes = map[string]chain.Vote{"A": chain.VoteForNil}
		}
	}
	return all, nil
}

func TestOnlyAVoteShowsThatAnotherNetworkSigns(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		node  fakeCommits
		voted bool
		code  fault.Code
	}{
		"a vote":                     {node: fakeCommits{voted: 85}, voted: true},
		"none":                       {},
		"a vote in a few blocks":     {node: fakeCommits{lowest: 90, voted: 91}, voted: true},
		"none in a few blocks":       {node: fakeCommits{lowest: 90}, code: fault.Transient},
		"the commits cannot be read": {node: fakeCommits{err: fault.New(fault.Transient, "no response")}, code: fault.Transient},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			found := &census.Census{Height: 100, Commits: []chain.Commit{{Height: 99}}, Witnesses: []census.Witness{{Number: 1, Endpoint: "http://w", Node: &chain.Node{Height: 100}}}}
			voted, err := hasVotedRecently(t.Context(), &step.Session{Collector: census.Collector{Adapter: c.node}}, found, &census.Validator{Identity: chain.Identity{Address: "A"}})
			require.Equal(t, c.code, fault.CodeOf(err))
			require.Equal(t, c.voted, voted)
		})
	}
}
