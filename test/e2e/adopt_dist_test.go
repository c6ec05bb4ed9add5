//go:build e2e

package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// The commands are those of docs/tutorials/devnet.md. The cluster has no registry, and the images have
// another name than the default, so a pod starts only if the plugin and the archives agree.
func devnetFromDistFiles(t *testing.T, n *network) {
	const image = "local.test/team/validators"
	dir := makeDist(t, "IMAGE="+image)
	sh := func(line string) string {
		return execute(t, "", "env", "--chdir="+dir, "PATH="+dir+":"+os.Getenv("PATH"), "bash", "-o", "pipefail", "-c", line)
	}

	sh("sha256sum --check SHA256SUMS")
	sh("kubectl rollcall new definitions | kubectl apply --server-side -f -")
	sh("kubectl rollcall new devnet --chain demo-chain --image " + chainImage + " --without-argo --name " + n.namespace + " --chain-id " + chainID + " > devnet.yaml")
	manifest, err := os.ReadFile(filepath.Join(dir, "devnet.yaml"))
	require.NoError(t, err)
	require.Contains(t, string(manifest), image+":v")
	require.Contains(t, string(manifest), image+"-node:v")
	sh("kubectl apply -f devnet.yaml")
	sh("kubectl -n " + n.namespace + " wait statefulset/validator --for=jsonpath='{.status.readyReplicas}'=4 --timeout=5m")
	sh("kubectl rollcall -n " + n.namespace + " verify")

	sh("kubectl rollcall -n " + n.namespace + " scale 5")
	n.awaitHealthy(t)
	require.Len(t, n.validatorSet(t), 5)
}
