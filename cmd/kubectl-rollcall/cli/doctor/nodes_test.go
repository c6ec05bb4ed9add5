package doctor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/checkup"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// withSentry examines alice, bob and the follower sentry. Their StatefulSets have no volume and are not paused.
func withSentry(t *testing.T) *examination {
	t.Helper()
	n, api := &v1alpha1.ValidatorNetwork{}, fake.NewClientset()
	n.Spec.Validators, n.Spec.Chain.Adapter = 2, "cosmos"
	n.Spec.Workload = v1alpha1.WorkloadSpec{StatefulSet: "{name}", Names: []string{"alice", "bob"}, Followers: []v1alpha1.FollowerSpec{{Name: "sentry", StatefulSet: "sentry"}}}
	u := &workload.NodeStates{Layout: roster.LayoutOf(n), ByOrdinal: map[int]workload.NodeState{}}
	for _, o := range u.Layout.NamedNodes() {
		set := &appsv1.StatefulSet{}
		set.Name, set.Spec.Template.Spec.Containers = u.Layout.Name(o), []corev1.Container{{Name: "node", Args: []string{"start", "--home=/node"}}}
		require.NoError(t, api.Tracker().Add(set))
		u.ByOrdinal[o] = workload.NodeState{ExpectsPod: true}
	}
	x := &examination{session: &step.Session{Now: time.Now, Collector: census.Collector{Clients: &kube.Clients{Kube: api}, Network: n}}, network: n, layout: u.Layout, workloads: u}
	x.snapshot = checkup.Snapshot{Checker: x.session.RestartChecker(u), Desired: x.desiredOrdinals()}
	return x
}

func TestAResyncThatItsJobWouldRefuseIsReported(t *testing.T) {
	t.Parallel()
	x := withSentry(t)
	x.checkResync(t.Context())
	require.Len(t, x.checks, 1)
	require.Equal(t, diag.Warning, x.checks[0].Severity)
	require.Contains(t, x.checks[0].Message, "a resync of alice, bob, sentry would fail")
	require.NotEmpty(t, x.checks[0].Advice.String())
}

func TestOneCommandPausesAllRollouts(t *testing.T) {
	t.Parallel()
	x := withSentry(t)
	x.checkHazards(t.Context())
	require.Equal(t, diag.Failed, x.checks[0].Severity)
	require.Contains(t, x.checks[0].Message, "StatefulSets alice, bob, sentry")
	require.Contains(t, x.checks[0].Advice.String(), "adopt --no-followers")
	require.NotEqual(t, diag.UpdateStrategy, x.checks[1].Check)
}

func TestOnlyAFollowerWithAStakeFailsTheCheck(t *testing.T) {
	t.Parallel()
	for want, node := range map[diag.Severity]*chain.Node{diag.Warning: nil, diag.Failed: {Address: "AA"}} {
		x := withSentry(t)
		x.checkFollowers(&census.Census{
			NodeStates: x.workloads, ConsensusSet: chain.Set{Members: []chain.SetMember{{Address: "AA"}}}, AuxiliaryNodes: []census.Validator{{Ordinal: x.layout.Followers()[0], Node: node}},
		})
		require.Len(t, x.checks, 1)
		require.Equal(t, want, x.checks[0].Severity)
	}
}
