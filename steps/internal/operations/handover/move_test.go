package handover

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func requireOutcome(t *testing.T, err error, want string) {
	t.Helper()
	if want == "" {
		require.NoError(t, err)
		return
	}
	require.ErrorContains(t, err, want)
}

func TestWhichMovesAreRefusedFromTheSpec(t *testing.T) {
	t.Parallel()
	type vnet = v1alpha1.ValidatorNetwork
	for want, change := range map[string]func(*vnet, *Request){
		"":                          func(*vnet, *Request) {},
		"takes none of":             func(_ *vnet, r *Request) { r.Floor = 5 },
		"name one of: a, b, c":      func(_ *vnet, r *Request) { r.To = "z" },
		"clusters add c":            func(_ *vnet, r *Request) { r.To = "c" },
		"set spec.clusters.default": func(n *vnet, _ *Request) { n.Spec.Clusters = nil },
		"shares its StatefulSet":    func(n *vnet, _ *Request) { n.Spec.Workload = v1alpha1.WorkloadSpec{StatefulSet: "validator"} },
		"names no Service":          func(n *vnet, _ *Request) { n.Spec.Chain.RPC = "https://{name}.example.com" },
		"rollcall rotate alice": func(n *vnet, _ *Request) {
			n.Status.Roster[0].Transition = &v1alpha1.Transition{Kind: v1alpha1.TransitionRotate}
		},
	} {
		steptest.Run(t, want, func(t *testing.T, f *steptest.Fake) {
			f.SpanClusters()
			r := Request{To: "b"}
			change(f.Network, &r)
			s := f.Session(t)
			s.Clients.Cluster = "b"
			requireOutcome(t, checkMoveRequest(s, r, 0), want)
		})
	}
}

func TestWhichNewNodeMayTakeOver(t *testing.T) {
	t.Parallel()
	const temporary = steptest.SpareKey
	for name, c := range map[string]struct {
		node   steptest.Validator
		signer bool
		want   string
	}{
		"a temporary key":                {node: steptest.Validator{SecretKeyNumber: temporary, NodeKeyNumber: temporary}},
		"not synced":                     {node: steptest.Validator{SecretKeyNumber: temporary, NodeKeyNumber: temporary, CatchingUp: true}, want: "is catching up"},
		"the staked key":                 {want: "must hold a temporary"},
		"another validator's key":        {node: steptest.Validator{SecretKeyNumber: 1, NodeKeyNumber: 1}, want: "must hold a temporary"},
		"the staked key in its pod":      {node: steptest.Validator{SecretKeyNumber: temporary}, want: "can double-sign"},
		"a signer":                       {signer: true, node: steptest.Validator{HasRemoteSigner: true}},
		"a signer's private key":         {signer: true, want: "only the public key"},
		"a signer that is not connected": {signer: true, node: steptest.Validator{HasRemoteSigner: true, IsUnreachable: true}, want: "connect the signer"},
		"a signer with another key":      {signer: true, node: steptest.Validator{HasRemoteSigner: true, NodeKeyNumber: temporary}, want: "runs with consensus key"},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			c.node.NodeState, c.node.Status = f.Validators[0].NodeState, chain.Bonded
			f.Validators[0] = &c.node
			s := f.Session(t)
			seen, err := s.TakeCensus(t.Context(), census.Options{})
			require.NoError(t, err)
			requireOutcome(t, checkDestinationNode(t.Context(), s, seen, 0, &v1alpha1.Transition{ToKey: steptest.Address(0), RemoteSigner: c.signer}), c.want)
		})
	}
}

func TestWhereAMoveContinues(t *testing.T) {
	t.Parallel()
	// The roster has cluster a.
	leaving := &v1alpha1.Transition{FromCluster: "a", ToCluster: "b", Stalled: "yes"}
	arriving := &v1alpha1.Transition{FromCluster: "b", ToCluster: "a", MinSigningHeight: 7, Side: plan.SideIn, Stalled: "yes"}
	switching := &v1alpha1.Transition{FromCluster: "b", ToCluster: "a", MinSigningHeight: 7, RemoteSigner: true}
	for name, c := range map[string]struct {
		pending  *v1alpha1.Transition
		to, from string
		floor    int64
	}{
		"a new move releases the key":         {nil, "b", "a", 0},
		"a stalled release starts over":       {leaving, "b", "a", 0},
		"a release is called off":             {leaving, "a", "a", steptest.StartHeight},
		"a stalled arrival keeps its height":  {arriving, "a", "b", 7},
		"a return needs a release of its own": {arriving, "b", "a", 0},
		"a remote signer returns at once":     {switching, "b", "b", steptest.StartHeight},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.SpanClusters()
			seen, err := f.Session(t).TakeCensus(t.Context(), census.Options{})
			require.NoError(t, err)
			// During a move the roster shows a released key as remote.
			next := transitionForRequest(seen, seen.Get(0), c.pending != nil, c.pending, c.to)
			require.Equal(t, []any{c.from, c.to, c.floor, c.pending == switching}, []any{next.FromCluster, next.ToCluster, next.MinSigningHeight, next.RemoteSigner})
			require.Empty(t, next.Side+next.Stalled)
		})
	}
}
