package cli

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/test/golden"
)

// withFollowers has two synced sentries, and an RPC node that is behind.
func withFollowers() statusView {
	n := recorded()
	for _, name := range []string{"sentry-0", "sentry-1", "rpc"} {
		n.Spec.Workload.Followers = append(n.Spec.Workload.Followers, v1alpha1.FollowerSpec{Name: name, StatefulSet: name})
	}
	c := inZones(n, "a", "b")
	c.Height = 42
	ready := &corev1.Pod{Status: corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}}}
	for i, node := range []chain.Node{{Height: 42, Peers: 4}, {Height: 42, Peers: 4}, {Height: 17, Peers: 2}} {
		c.AuxiliaryNodes = append(c.AuxiliaryNodes, census.Validator{Ordinal: roster.FollowersOf(n)[i], Pod: ready, Node: &node})
	}
	return statusView{Network: n, census: c}
}

func TestStatusShowsFollowers(t *testing.T) {
	t.Parallel()
	p := withFollowers()
	var table strings.Builder
	require.NoError(t, p.writeFollowers(&table))
	golden.Require(t, "status-followers", table.String())
	require.Regexp(t, `(?s)Follower +rpc: the pod is ready, but the node is not synced.*FOLLOWS`, statusText(t, p))
	require.Contains(t, p.dashboardView().Detail, "Follower rpc does not follow the chain.")

	p.fullDiagnosis = &census.Diagnosis{FailedFollowers: []string{"sentry-1"}}
	followers := p.withLiveValues().Live.Followers
	require.True(t, followers[0].Following)
	require.Equal(t, census.ReasonStuck, followers[1].Health.Reason)
}

func TestStatusShowsTheTransitionsOfFollowers(t *testing.T) {
	t.Parallel()
	p := withFollowers()
	p.Network.Status.Followers = []v1alpha1.FollowerStatus{
		{Name: "sentry-0", Following: true, Transition: &v1alpha1.Transition{Kind: v1alpha1.TransitionRestart, Height: 40, JailHeight: 90, Dependents: []string{"validator-0"}}},
		{Name: "rpc", Transition: &v1alpha1.Transition{Kind: v1alpha1.TransitionResync, Resync: &v1alpha1.ResyncRequest{Snapshot: "https://example.com/a.tar?token=s3cret"}}},
	}
	stored := statusView{Network: p.Network, censusErr: errors.New("no node responds")}
	require.Regexp(t, `FOLLOWED\nsentry-0 +yes\nsentry-1 +-\nrpc +no`, statusText(t, stored))
	for _, p := range []statusView{p, stored} {
		document, err := json.Marshal(p.withLiveValues())
		require.NoError(t, err)
		text := statusText(t, p)
		require.Contains(t, text, "restart of sentry-0 since height 40; validator-0 is jailed at height 90 unless it signs")
		require.NotRegexp(t, `s3cret|\b200000000`, text+string(document))
	}
}
