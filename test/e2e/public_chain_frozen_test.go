//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// A sole validator behind a sentry freezes at a halt-height, while the chain continues.
func frozenSoleValidator(t *testing.T, l *live) {
	l.stake(t)
	n := l.ours
	const signing = `rollcall_validator_signing{validator="validator-0"}`
	var scrape liveScrape
	readyReason := func() string {
		return meta.FindStatusCondition(n.resource(t).Status.Conditions, v1alpha1.ConditionReady).Reason
	}

	n.installReconcile(t, "watcher")
	n.until(t, "the watcher's metrics", func() bool {
		scrape = n.scrapeWatcher(t)
		return scrape[signing] == "1" && scrape["rollcall_chain_halted"] == "0"
	})
	scrape.requireAlerts(t)
	require.Equal(t, "1", scrape[`rollcall_witness_up{witness="2"}`])

	sentry := liveNodeInfo(t, l.strangers, 2).ID
	config := n.kubectl(t, "get", "configmap", "chain-settings", "-o", `jsonpath={.data.config\.toml}`)
	settings, err := json.Marshal(map[string]any{"data": map[string]string{"config.toml": config + fmt.Sprintf(
		"p2p.persistent_peers = \"%s@%s:26656\"\np2p.pex = false\np2p.external_address = \"192.0.2.1:26656\"\n", sentry, liveHost(l.strangers, 2))}})
	require.NoError(t, err)
	n.kubectl(t, "patch", "configmap", "chain-settings", "-p", string(settings))
	haltHeight := l.strangers.height(t) + 50
	n.kubectl(t, "patch", "statefulset", "validator", "--type=json", "-p", fmt.Sprintf(`[{"op":"add","path":"/spec/template/spec/containers/0/args","value":["--halt-height=%d"]}]`, haltHeight))
	n.rollcall(t, "roll", "--without-argo")
	require.Equal(t, "192.0.2.1:26656", liveNodeInfo(t, n, 0).Listen, "the announced address")
	require.Equal(t, []string{sentry}, liveDialedPeers(t, n))
	for _, port := range []string{"1317", "9090"} {
		answer, _ := n.node(n.podName(0))(t.Context(), port, "", nil) // the API server's answer has the cause
		require.Contains(t, string(answer), "connection refused", "port %s", port)
	}

	n.until(t, "Ready to report the stuck node", func() bool {
		require.NotEqual(t, "ChainHalted", readyReason())
		return readyReason() == "NodeStuck"
	})
	require.Equal(t, metav1.ConditionFalse, n.condition(t, v1alpha1.ConditionReady))
	require.Greater(t, n.resource(t).Status.Height, haltHeight, "the height is the chain's")
	n.until(t, "the stuck node's metrics", func() bool {
		scrape = n.scrapeWatcher(t)
		return scrape[`rollcall_validator_node_stuck{validator="validator-0"}`] == "1" && scrape[`rollcall_validator_missed_blocks{validator="validator-0"}`] != ""
	})
	scrape.requireAlerts(t, "RollcallNodeStuck", "RollcallValidatorNotSigning", "RollcallValidatorNearJail")
	missed, err := strconv.Atoi(scrape[`rollcall_validator_missed_blocks{validator="validator-0"}`])
	require.NoError(t, err)
	require.Greater(t, missed, 10, "a frozen node's own state has none of these missed blocks")

	n.kubectl(t, "patch", "statefulset", "validator", "--type=json", "-p", `[{"op":"remove","path":"/spec/template/spec/containers/0/args"}]`)
	n.rollcall(t, "roll", "--without-argo")
	require.Equal(t, metav1.ConditionTrue, n.condition(t, v1alpha1.ConditionReady))
}

func liveHost(n *network, ordinal int) string {
	return fmt.Sprintf("%s.validator.%s", n.podName(ordinal), n.namespace)
}

// livePeer is how a node introduces itself.
type livePeer struct {
	ID     string `json:"id"`
	Listen string `json:"listen_addr"`
}

func liveRPC[T any](t *testing.T, n *network, ordinal int, method string) T {
	t.Helper()
	body, err := n.node(n.podName(ordinal))(t.Context(), "26657", method, nil)
	require.NoError(t, err)
	var answer struct{ Result T }
	require.NoError(t, json.Unmarshal(body, &answer))
	return answer.Result
}

func liveNodeInfo(t *testing.T, n *network, ordinal int) livePeer {
	t.Helper()
	return liveRPC[struct {
		Info livePeer `json:"node_info"`
	}](t, n, ordinal, "status").Info
}

// liveDialedPeers returns the IDs of the peers that the first validator's node has dialed itself.
func liveDialedPeers(t *testing.T, n *network) (ids []string) {
	t.Helper()
	type connection struct {
		Info     livePeer `json:"node_info"`
		Outbound bool     `json:"is_outbound"`
	}
	for _, p := range liveRPC[struct{ Peers []connection }](t, n, 0, "net_info").Peers {
		if p.Outbound {
			ids = append(ids, p.Info.ID)
		}
	}
	return ids
}
