package plan_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/pdb"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// inClusters puts each validator into the member cluster that its letter names. Every Kubernetes node has the same name.
func (f facts) inClusters(clusters string) facts {
	for o, cluster := range clusters {
		pod := f.Get(o).Pod
		if pod != nil {
			pod.Spec.NodeName = "worker"
		}
		kube.SetPodCluster(pod, string(cluster))
		f.NodeStates.ByOrdinal[o] = workload.NodeState{ExpectsPod: true, Pod: pod, Cluster: string(cluster)}
	}
	return f
}

func (f facts) unreadable(o int) facts {
	n := network()
	n.Spec.Workload.StatefulSet, n.Spec.Clusters = "validator", &v1alpha1.ClustersSpec{Default: "a"}
	f.NodeStates.Layout = roster.LayoutOf(n)
	f.Get(o).Pod, f.NodeStates.ByOrdinal[o] = nil, workload.NodeState{ExpectsPod: true, Cluster: f.NodeStates.ByOrdinal[o].Cluster, ClusterErr: workload.ErrClusterUnreadable}
	return f
}

func TestTheRuleToSurviveACluster(t *testing.T) {
	t.Parallel()
	refusal := func(f facts, op string, wanted ...int) error {
		return plan.SetChange{Network: network(survive(v1alpha1.DomainCluster)), Census: f.Census, Operation: op, Desired: wanted, StakePower: 100}.CheckBeforeScheduling()
	}
	five := func(clusters string) facts { return running(4).spares(1).placed("????.").inClusters(clusters) }
	require.NoError(t, refusal(five("abcde"), operation.ScaleUp, 0, 1, 2, 3, 4))
	require.ErrorContains(t, refusal(five("abcda"), operation.ScaleUp, 0, 1, 2, 3, 4), "losing cluster a would halt the chain", "before the pod exists")
	require.ErrorContains(t, refusal(five(""), operation.ScaleUp, 0, 1, 2, 3, 4), "spec.clusters.default")
	require.NoError(t, refusal(five("abcda").silent(3).unreadable(3), operation.Replace, 0, 1, 2, 4), "a repair")
	require.ErrorContains(t, refusal(five("abcda").unreadable(3), operation.Replace, 0, 1, 2, 4), "would break", "it still signs")
}

func TestSignaturesDecideWhetherAnUnreadableClusterIsLive(t *testing.T) {
	t.Parallel()
	f := running(4).inClusters("abcd")
	require.Len(t, f.Placement().DistributionBy(v1alpha1.DomainNode).Domains, 4)
	require.Equal(t, "the chain survives the loss of any one cluster", f.unreadable(3).Placement().Distributions()[2].DescribeRisk())
	require.Contains(t, f.silent(3).Placement().Distributions()[2].DescribeRisk(), "losing cluster a, b or c would halt the chain")
}

func TestAutomaticBatchesGoClusterByCluster(t *testing.T) {
	t.Parallel()
	f := running(13).placed("xxxxyyyzzzwww").inClusters("abcdabcdabcda")
	for o := range f.Validators {
		f.Get(o).Pod.Spec.NodeName = fmt.Sprint("worker-", o)
	}
	require.Equal(t, "0|4 8 12|1 5 9|2 6 10|3 7 11", batches(rollOf(t, network(), f, operation.AutoRestartLimit)))
}

func TestABudgetCoversOnlyThePodsOfItsCluster(t *testing.T) {
	t.Parallel()
	f := running(4).ready().inClusters("abcd")
	in := func(cluster string) pdb.Budget {
		return pdb.Budget{Cluster: cluster, Selector: labels.Everything(), MaxUnavailable: new(intstr.FromInt32(2)), Pods: 2}
	}
	require.Empty(t, plan.DrainBlocker(network(), f.Census, f.NodeStates, in("a"), in("e")).Message)
	require.Contains(t, plan.DrainBlocker(network(), f.Census, f.NodeStates, in("a"), in("b")).Message, "the chain would halt")
	require.Contains(t, plan.DrainBlocker(network(), f.unreadable(3).Census, f.NodeStates, in("a")).Message, "cluster d cannot be read")
}
