package board

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

func (f *Facts) withFollowers(names ...string) *Facts {
	for _, name := range names {
		f.Network.Spec.Workload.Followers = append(f.Network.Spec.Workload.Followers, v1alpha1.FollowerSpec{Name: name, StatefulSet: name, RPC: "http://" + name + ":26657"})
	}
	return f
}

// fixedNodes reports nodes by endpoint. Any other node does not respond.
type fixedNodes struct {
	chain.Observer
	nodes map[chain.Endpoint]chain.Node
}

func (f fixedNodes) Node(_ context.Context, e chain.Endpoint) (chain.Node, error) {
	if n, responds := f.nodes[e]; responds {
		return n, nil
	}
	return chain.Node{}, errors.New("connection refused")
}

func TestTheBoardShowsFollowers(t *testing.T) {
	t.Parallel()
	f := facts(many(5)).withFollowers("a", "b", "c", "d")
	f.Network.Status.Followers = []v1alpha1.FollowerStatus{{Name: "a", Following: true}, {Name: "d", Transition: &v1alpha1.Transition{Kind: v1alpha1.TransitionRestart}}}
	require.Equal(t, []FollowerRow{{Name: "a", Note: "was following"}, {Name: "b", Note: "not checked yet"}}, Render(f).Followers[:2])

	id := f.Network.Spec.Chain.ChainID
	nodes := fixedNodes{nodes: map[chain.Endpoint]chain.Node{"a": {ChainID: id, Height: f.Chain.Height}, "b": {ChainID: id}}}
	b := &Board{facts: *f, source: DataSource{ChainClient: func(*v1alpha1.ValidatorNetwork, []int) (chain.Observer, []chain.Endpoint, string, error) {
		return nodes, []chain.Endpoint{"a", "b", "c", "d", "witness"}, "", nil
	}}}
	b.checkFollowers(t.Context())
	p := Render(&b.facts)
	require.Equal(t, []FollowerRow{
		{Name: "a", Note: "following"}, {Name: "b", Note: "has no block yet", HasProblem: true}, {Name: "c", Note: "does not respond", HasProblem: true}, {Name: "d", Note: "restart in progress"},
	}, p.Followers)
	require.Equal(t, SeverityHealthy, p.Severity)
	require.Equal(t, "Followers b and c do not follow the chain", p.Advice[0].Title)

	b.facts.Diagnosis = &census.Diagnosis{FailedFollowers: []string{"a"}}
	require.Equal(t, FollowerRow{Name: "a", Note: "is stuck", HasProblem: true}, Render(b.facts.halted()).Followers[0])
}

func TestAWitnessThatIsAFollowerIsReachedThroughItsPod(t *testing.T) {
	t.Parallel()
	n := facts(many(1)).withFollowers("sentry").Network
	n.Spec.Chain.Adapter, n.Spec.Chain.RPC, n.Spec.Chain.Witnesses = "cometbft", "http://{pod}:26657", []string{"http://sentry:26657"}
	taker, err := NewProxiedCollector(&kube.Clients{}, n, ordinalsToPoll(n))
	require.NoError(t, err)
	require.Equal(t, chain.Endpoint("http://sentry-0:26657"), taker.Witnesses[0].Endpoint)
	require.Contains(t, taker.Adapter.Endpoints(), taker.Witnesses[0].Endpoint)
}
