package network

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

func TestWhichPodsTheGuardProtects(t *testing.T) {
	t.Parallel()
	type network = v1alpha1.ValidatorNetwork
	shared := func(needed, forQuorum int32, validator string) []v1alpha1.WorkloadStatus {
		return []v1alpha1.WorkloadStatus{{Name: "statefulset/node", NeededPods: needed, Validator: validator, QuorumPods: forQuorum}}
	}
	for name, scene := range map[string]struct {
		change func(*network)
		want   []v1alpha1.WorkloadStatus
	}{
		"seven can spare two":    {func(*network) {}, shared(7, 5, "node-6")},
		"one of them is silent":  {func(n *network) { n.Status.Roster[0].Signing = false }, shared(7, 6, "node-6")},
		"the last one is strong": {func(n *network) { n.Status.Roster[6].Power = 300 }, shared(7, 7, "node-6")},
		"the minimum is six":     {func(n *network) { n.Spec.Safety.MinValidators = 6 }, shared(7, 6, "node-6")},
		"the last one has left":  {func(n *network) { n.Status.Roster[6] = v1alpha1.RosterEntry{Ordinal: 6, State: "Unstaking"} }, shared(6, 5, "node-5")},
		"the last one is joining": {
			func(n *network) {
				n.Status.Roster[6] = v1alpha1.RosterEntry{Ordinal: 6, InFlight: &v1alpha1.InFlightTx{}}
			}, shared(7, 5, "node-6"),
		},
		"an operator owns it": {func(n *network) { n.Status.Needs = &v1alpha1.Needs{OperatedWorkloads: []string{"statefulset/node"}} }, nil},
		"no chain yet":        {func(n *network) { n.Status.Roster = nil }, nil},
		"workloads of their own": {
			func(n *network) {
				n.Spec.Workload = v1alpha1.WorkloadSpec{
					StatefulSet: "{name}", Names: []string{"a", "b", "c", "d", "e"},
					Nodes: []v1alpha1.NodeSpec{
						{Name: "b", Deployment: "b"}, {Name: "c", StatefulSet: "pair", Replica: 1}, {Name: "d", Selector: "app=d"},
						{Name: "a2", StatefulSet: "a2", SignsFor: "a"},
					},
					Followers: []v1alpha1.FollowerSpec{{Name: "sentry", StatefulSet: "sentry"}, {Name: "rpc", StatefulSet: "rpc"}},
				}
				n.Status.Roster, n.Status.Needs = n.Status.Roster[:5], &v1alpha1.Needs{Followers: []string{"sentry"}}
				n.Status.Roster[4].State = "Elsewhere"
			},
			[]v1alpha1.WorkloadStatus{
				{Name: "deployment/b", NeededPods: 1, Validator: "b", HasOnePod: true}, {Name: "statefulset/a", NeededPods: 1, Validator: "a"},
				{Name: "statefulset/a2", NeededPods: 1, Validator: "a"}, {Name: "statefulset/e", HasOnePod: true},
				{Name: "statefulset/pair", FirstPod: 1, NeededPods: 2, Validator: "c"}, {Name: "statefulset/rpc"},
				{Name: "statefulset/sentry", NeededPods: 1, Follower: "sentry"},
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := &network{}
			n.Spec.Workload.StatefulSet, n.Spec.Safety.MinValidators = "node", 4
			for ordinal := range int32(7) {
				n.Status.Roster = append(n.Status.Roster, v1alpha1.RosterEntry{Ordinal: ordinal, State: "Bonded", Power: 100, Signing: true})
			}
			scene.change(n)
			require.Equal(t, scene.want, workloadsOf(n))
		})
	}
}
