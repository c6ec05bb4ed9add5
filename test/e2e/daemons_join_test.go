//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// A node of another namespace joins a network that exists, gets its state from a snapshot of
// the network's nodes, and becomes its fifth validator.
func (c daemonChain) joiningNode(t *testing.T, host *network) {
	guest := newNetwork(t, options{name: "guest"}, t.TempDir())
	guest.host, guest.audit = host, host.audit
	defer guest.close(t)

	const line = "api.enable = true\n"
	image := c.loadImage(t)
	manifest := c.manifest(t, host, image)
	require.Contains(t, manifest, line)
	applyText(t, strings.Replace(manifest, line, line+"    "+snapshotsEvery(10)+"\n", 1))
	host.awaitSigned(t, 4)

	genesis := host.kubectl(t, "get", "configmap", "chain-genesis", "-o", `jsonpath={.data.genesis\.json}`)
	published := recoveryPublish(t, map[string][]byte{"genesis.json": []byte(genesis)})
	rpc := fmt.Sprintf("http://%s:26657,http://%s:26657", host.pod(t, 0).Status.PodIP, host.pod(t, 1).Status.PodIP)
	host.until(t, "a snapshot", func() bool { return host.audit.height > 15 })

	// Only the cluster reaches the pods. It has its own /tmp, but sees its own directory.
	plugin := filepath.Join(filepath.Dir(os.Getenv("KUBECONFIG")), "kubectl-rollcall")
	execute(t, "", "cp", binary(t, "kubectl-rollcall"), plugin)
	manifest = execute(t, "", "cluster", clusterArgs("exec", "--", plugin, "new", "node", "--chain", c.profile, "--name", guest.namespace,
		"--image", image, "--rollcall-image", rollcallImage, "--without-argo",
		"--join", c.profile+"-devnet-1", "--genesis", published+"genesis.json", "--rpc", rpc)...)

	// The guest's genesis Job keeps an existing operator key, and this one has funds.
	funded := host.kubectl(t, "get", "secret", "validator-15-operator", "-o", "jsonpath={.data}")
	guest.createRestrictedNamespace(t)
	execute(t, `{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "validator-0-operator"}, "data": `+funded+`}`,
		"kubectl", "-n", guest.namespace, "create", "-f", "-")

	applyText(t, manifest)
	guest.awaitPod(t, 0, "to be synced", isReady)
	require.EqualValues(t, 1, *guest.statefulSet(t).Spec.Replicas)
	accounts := guest.kubectl(t, "get", "configmap", "chain-genesis", "-o", "jsonpath={.data.accounts}")
	require.Len(t, strings.Split(strings.TrimSpace(accounts), "\n"), 4, accounts)
	guest.scaleByJob(t, 1)
	host.awaitSigned(t, 5)
	denom := buildRelease(t, c.daemon, c.daemon).Denom
	require.Regexp(t, "denom +"+denom+" +"+denom, guest.outputOf(t, fault.OK, "profile", "check"))
}
