package adopt

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// inTwoClusters returns an adoption of the nodes of east and west, each with its own key, and fake clients.
func inTwoClusters(east, west *namespace) *adoption {
	a := &adoption{
		Options: Options{Network: "net", Clusters: []string{"east", "west"}}, network: newNetwork("ns", "net", "net"),
		inventory: &east.inventory, inventories: map[string]*inventory{},
	}
	clients := map[string]*kube.Clients{}
	for cluster, ns := range map[string]*namespace{"east": east, "west": west} {
		a.inventories[cluster] = &ns.inventory
		clients[cluster] = &kube.Clients{
			Kube: fake.NewClientset(), Dynamic: dynamicfake.NewSimpleDynamicClient(runtime.NewScheme()), Namespace: "ns", Cluster: cluster,
			MemberClusters: func() (map[string]*kube.Clients, error) { return clients, nil },
		}
		for i := range ns.pods {
			v := &node{cluster: cluster, pod: &ns.pods[i], port: defaultRPCPort, key: bytes.Repeat([]byte{byte(len(a.nodes))}, 32)}
			v.status.Address = keys.Address(v.key)
			if ns.staked[v.pod.Name] {
				v.stakingRecord.Status = chain.Bonded
			}
			a.nodes = append(a.nodes, v)
		}
	}
	a.clients = clients["east"]
	a.identifyWorkloads()
	return a
}

func TestNodesOfSeveralClustersFormOneNetwork(t *testing.T) {
	t.Parallel()
	east, west, ctx := newNamespace(), newNamespace(), t.Context()
	for name, ns := range map[string]*namespace{"alice": east, "bob": west} {
		ns.addSet(name, name, "", true)
		ns.addService("rpc", name, defaultRPCPort) // one URL for two nodes
		ns.addRelease("sentry", false)
	}
	east.addSet("bob", "bob", "", false) // the destination of a move
	a := inTwoClusters(east, west)
	require.NoError(t, a.checkNamesAcrossClusters(ctx))
	require.NoError(t, a.assignRoles(ctx))
	require.NoError(t, a.writeValidators(ctx))
	require.Equal(t, Ignored, a.nodeNamed("bob@east").role)
	require.NoError(t, a.proposal().Apply(ctx))
	for ordinal, cluster := range a.Clusters {
		c := a.clients.ForCluster(cluster)
		n, err := network.Open(c, "net").Get(ctx)
		require.NoError(t, err)
		order := roster.LayoutOf(n)
		require.NoError(t, order.CheckClusters())
		require.Equal(t, []string{"alice", "bob"}, n.Spec.Workload.Names)
		require.Equal(t, cluster, order.Cluster(ordinal))
		services, err := c.Kube.CoreV1().Services("ns").List(ctx, metav1.ListOptions{})
		require.NoError(t, err)
		require.Len(t, services.Items, 1)
		require.Equal(t, "rollcall-rpc-"+order.Name(ordinal), services.Items[0].Name)
		a.inventoryOf(cluster).networks = []*v1alpha1.ValidatorNetwork{n}
	}

	a.existing, a.newServices = east.networks[0], nil
	a.network = a.existing.DeepCopy()
	require.Empty(t, a.proposal().Changes())
	a.network.Spec.Workload.Names = append(a.network.Spec.Workload.Names, "erin")
	require.NoError(t, a.proposal().Apply(ctx))
	require.True(t, a.proposal().hasProposedNodesIn(ctx, "west"), "an extension reaches every member")

	a.Clusters = nil
	require.ErrorContains(t, a.rereadExistingFromAllClusters(ctx), "add --clusters east,west")
}

func TestOneKeyOrOneNameInTwoClustersIsRefused(t *testing.T) {
	t.Parallel()
	east, west := newNamespace(), newNamespace()
	east.addSet("validator", "alice", "", true)
	west.addSet("validator", "bob", "", true)
	a := inTwoClusters(east, west)
	require.NoError(t, a.checkSharedKeys(t.Context()))
	require.ErrorContains(t, a.checkNamesAcrossClusters(t.Context()), "clusters east and west both run a node in statefulset/validator")
	a.nodes[1].status = a.nodes[0].status
	require.ErrorContains(t, a.checkSharedKeys(t.Context()), "validator-0 in cluster east and validator-0 in cluster west run with the same consensus key")
}
