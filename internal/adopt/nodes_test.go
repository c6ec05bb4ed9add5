package adopt

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

func TestAServiceRevealsAnUndeclaredRPCPort(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		app, portName      string
		port, target, want int32
	}{
		"it has the default port":     {"alice", "http", 26657, 9000, 9000},
		"it targets the default port": {"alice", "http", 80, 26657, 26657},
		"its port is named rpc":       {"alice", "rpc", 80, 9000, 9000},
		"its port is unrelated":       {"alice", "http", 80, 9000, 0},
		"it selects another pod":      {"bob", "rpc", 26657, 26657, 0},
	} {
		ns := newNamespace()
		pod := ns.addPod("alice-0", map[string]string{"app": "alice"}, "", true)
		ns.addService("node", c.app, c.port, func(s *corev1.ServiceSpec) {
			s.Ports[0].Name, s.Ports[0].TargetPort = c.portName, intstr.FromInt32(c.target)
		})
		require.Equal(t, c.want, ns.rpcPort(pod), name)
	}
}

func TestANodesKeyMustMatchItsAddress(t *testing.T) {
	t.Parallel()
	own, other := bytes.Repeat([]byte{1}, 32), bytes.Repeat([]byte{2}, 32)
	probe := func(key []byte) error {
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"jsonrpc":"2.0","id":1,"result":{"node_info":{"id":"00","network":"net"},
				"sync_info":{"latest_app_hash":"","latest_block_height":"5","latest_block_time":"2026-01-01T00:00:00Z","catching_up":false},
				"validator_info":{"address":%q,"voting_power":"1","pub_key":{"type":"tendermint/PubKeyEd25519","value":%q}}}}`,
				keys.Address(own), base64.StdEncoding.EncodeToString(key))
		}))
		defer proxy.Close()
		api, err := kubernetes.NewForConfigAndClient(&rest.Config{Host: proxy.URL}, proxy.Client())
		require.NoError(t, err)
		a := &adoption{clients: &kube.Clients{Kube: api, Namespace: "ns"}}
		pod := &corev1.Pod{ObjectMeta: named("alice-0"), Status: corev1.PodStatus{Phase: corev1.PodRunning}}
		return a.probe(t.Context(), &node{pod: pod, port: defaultRPCPort})
	}
	require.NoError(t, probe(own))
	require.ErrorContains(t, probe(other), "two different consensus keys")
}

func TestOnlySeveralChainsNeedAChainID(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		chains          []string // of each node
		chosen, refusal string
		kept            int
	}{
		"no node":              {refusal: "no chain node"},
		"one chain":            {chains: []string{"a", "a"}, kept: 2},
		"two chains":           {chains: []string{"a", "b"}, refusal: "2 chains"},
		"one of two is chosen": {chains: []string{"a", "b", "a"}, chosen: "b", kept: 1},
		"an absent chain":      {chains: []string{"a"}, chosen: "b", refusal: `no node of chain "b"`},
	} {
		a := &adoption{Options: Options{ChainID: c.chosen}, clients: newSite(t).clients}
		require.NoError(t, a.takeInventory(t.Context()))
		for i, id := range c.chains {
			a.nodes = append(a.nodes, &node{pod: &corev1.Pod{ObjectMeta: named(fmt.Sprint("node-", i))}, status: chain.Node{ChainID: id}})
		}
		err := a.chooseChain()
		if c.refusal != "" {
			require.Equal(t, fault.Config, fault.CodeOf(err), name)
			require.ErrorContains(t, err, c.refusal, name)
			continue
		}
		require.NoError(t, err, name)
		require.Len(t, a.nodes, c.kept, name)
	}
}
