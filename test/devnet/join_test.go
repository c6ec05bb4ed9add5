//go:build e2e

package devnet

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/chainview"
)

// inCluster runs a command where pods' addresses are known.
func inCluster(t *testing.T, command string, args ...string) string {
	t.Helper()
	built, err := exec.LookPath(command)
	require.NoError(t, err)
	// The cluster has a /tmp of its own, which hides a checkout there; its own folder it sees.
	path := filepath.Join(filepath.Dir(os.Getenv("KUBECONFIG")), command)
	run(t, "cp", built, path)
	return run(t, "cluster", append([]string{"--name", os.Getenv("ROLLCALL_CLUSTER"), "exec", "--", path}, args...)...)
}

// A node of another namespace joins a network that exists, gets its state from a snapshot of
// the network's nodes, and becomes its fifth validator.
func TestJoin(t *testing.T) {
	host := site{chain: chains(t)[0], name: "host"}
	guest := site{chain: host.chain, name: "guest"}
	defer host.tellIfFailed(t)
	defer guest.tellIfFailed(t)
	define(t)
	file := host.file(t, "local.test/"+host.chain+":dev")
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	const line = "api.enable = true\n"
	require.Contains(t, string(text), line)
	offering := strings.Replace(string(text), line, line+"    state-sync.snapshot-interval = 10\n", 1)
	require.NoError(t, os.WriteFile(file, []byte(offering), 0o600))
	host.apply(t, file)
	host.awaitSigned(t, 4)

	genesis := host.kubectl(t, "get", "configmap", "chain-genesis", "-o", `jsonpath={.data.genesis\.json}`)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, genesis) }))
	t.Cleanup(s.Close)
	at, err := url.Parse(s.URL)
	require.NoError(t, err)
	published := strings.TrimSpace(run(t, "cluster", "--name", os.Getenv("ROLLCALL_CLUSTER"), "reach", at.Port()))
	var nodes []string
	for i := range 2 {
		ip := host.kubectl(t, "get", "pod", fmt.Sprintf("validator-%d", i), "-o", "jsonpath={.status.podIP}")
		nodes = append(nodes, "http://"+ip+":26657")
	}
	host.awaitCommits(t, "a snapshot", 1, func(c chainview.Commit) bool { return c.Height >= 15 })

	file = filepath.Join(t.TempDir(), "node.yaml")
	require.NoError(t, os.WriteFile(file, []byte(inCluster(t, "kubectl-rollcall", "new", "node", "--chain", host.chain, "--name", guest.name,
		"--image", "local.test/"+host.chain+":dev", "--rollcall-image", "local.test/rollcall:dev", "--without-argo",
		"--join", host.chain+"-devnet-1", "--genesis", "http://"+published+"/genesis.json", "--rpc", strings.Join(nodes, ","))), 0o600))
	// The operator is one that has funds: keys that are there already are used.
	run(t, "kubectl", "create", "namespace", guest.name)
	var funded struct {
		Data map[string]string `json:"data"`
	}
	require.NoError(t, json.Unmarshal([]byte(host.kubectl(t, "get", "secret", "validator-15-operator", "-o", "json")), &funded))
	secret, err := json.Marshal(map[string]any{"apiVersion": "v1", "kind": "Secret", "metadata": map[string]any{"name": "validator-0-operator", "namespace": guest.name}, "data": funded.Data})
	require.NoError(t, err)
	keys := filepath.Join(t.TempDir(), "keys.json")
	require.NoError(t, os.WriteFile(keys, secret, 0o600))
	guest.kubectl(t, "create", "-f", keys)
	guest.apply(t, file)
	guest.kubectl(t, "wait", "statefulset/validator", "--for=jsonpath={.status.readyReplicas}=1", "--timeout="+limit.String())
	require.Equal(t, "1", guest.kubectl(t, "get", "statefulset/validator", "-o", "jsonpath={.spec.replicas}"))
	accounts := guest.kubectl(t, "get", "configmap", "chain-genesis", "-o", "jsonpath={.data.accounts}")
	require.Len(t, strings.Split(strings.TrimSpace(accounts), "\n"), 4, accounts)

	guest.scale(t, 1)
	host.awaitSigned(t, 5)
	said := run(t, "kubectl-rollcall", "-n", guest.name, "profile", "check")
	require.Regexp(t, `denom +upokt +upokt`, said)
	run(t, "kubectl", "delete", "namespace", guest.name, host.name)
}
