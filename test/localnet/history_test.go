//go:build chain

package localnet_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/test/chainview"
	"github.com/rollcall-dev/rollcall/test/kubetest"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

// introduce makes a node that is not in the genesis a peer of other nodes, from their next start on.
func introduce(t *testing.T, n *localnet.Network, peer int, to ...int) {
	t.Helper()
	node := n.Node(peer)
	for _, i := range to {
		require.NoError(t, os.WriteFile(settingsFile(n, i, nodeapi.PeerEntry(node.Name)), []byte(node.NodeID+"@"+node.IP+":26656"), 0o600))
	}
}

// throughService returns what a client sees if Service validator-rpc picks node i. It stands in for kube-proxy, and
// takes the ports from the demo's manifests.
func throughService(t *testing.T, n *localnet.Network, i int) chainview.Node {
	t.Helper()
	const demo = "../../manifests/components/demo"
	service := kubetest.As[corev1.Service](t, kubetest.ReadManifest(t, demo, "services.yaml")[1])
	require.Equal(t, "validator-rpc", service.Name)
	set := kubetest.As[appsv1.StatefulSet](t, kubetest.ReadManifest(t, demo, "statefulset.yaml")[0])
	targets := map[string]int32{}
	for _, port := range service.Spec.Ports {
		targets[fmt.Sprint(port.Port)] = port.Port
		for _, declared := range set.Spec.Template.Spec.Containers[0].Ports {
			if declared.Name == port.TargetPort.StrVal {
				targets[fmt.Sprint(port.Port)] = declared.ContainerPort
			}
		}
	}
	return func(ctx context.Context, port, path string, params map[string]string) ([]byte, error) {
		return n.View(i)(ctx, fmt.Sprint(targets[port]), path, params)
	}
}

// sendTokens returns the hash of a new transaction.
func sendTokens(t *testing.T, n *localnet.Network) string {
	t.Helper()
	height := n.Transact(0, "bank", "send", "operator", n.Node(1).Account, "1stake")
	var found struct{ Txs []struct{ Hash string } }
	require.NoError(t, n.View(0).RPC(t.Context(), "tx_search", map[string]string{"query": fmt.Sprintf(`"tx.height=%d"`, height)}, &found))
	require.Len(t, found.Txs, 1)
	return found.Txs[0].Hash
}

func findTransaction(ctx context.Context, view chainview.Node, hash string) error {
	var answer struct{}
	return errors.Join(view.RPC(ctx, "tx", map[string]string{"hash": "0x" + hash}, &answer), view.REST(ctx, "cosmos/tx/v1beta1/txs/"+hash, &answer))
}

func TestTheServiceFindsATransactionWhileAnyNodeHasIt(t *testing.T) {
	t.Parallel()
	const resynced, complete = 0, 1
	n := localnet.Start(t, localnet.Options{Accounts: 4, SignedBlocksWindow: 10000, Prepare: func(n *localnet.Network) {
		n.Configure(complete, "app.toml", "state-sync.snapshot-interval = 30")
	}})
	hash := sendTokens(t, n)
	n.WaitHeight(0, (n.Height(0)/30+1)*30+3)
	require.Equal(t, nodeapi.Replaced, awaitResync(t, n, resynced, nodeapi.ResyncRequest{ID: "by-state-sync"}).Phase)
	require.ErrorContains(t, findTransaction(t.Context(), n.View(resynced), hash), "not found", "the node itself")

	for i := range n.Size() {
		require.NoError(t, findTransaction(t.Context(), throughService(t, n, i), hash), "through node %d", i)
	}
	n.StopNode(complete, syscall.SIGKILL)
	for _, i := range []int{resynced, 2, 3} {
		require.NoError(t, findTransaction(t.Context(), throughService(t, n, i), hash), "through node %d, while a node is down", i)
	}
}
