//go:build e2e

package e2e

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"filippo.io/age"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/chainview"
)

// restoreDevnet takes a devnet with default flags through the loss of everything but its claims, and restores it with
// the commands of the guide.
func restoreDevnet(t *testing.T, n *network) {
	identity, err := age.GenerateHybridIdentity()
	require.NoError(t, err)
	manifest := execute(t, "", "kubectl-rollcall", "new", "devnet", "--chain=demo-chain", "--name="+n.namespace,
		"--image="+chainImage, "--node-image="+chainImage, "--rollcall-image="+rollcallImage)
	for name, text := range map[string]string{"devnet.yaml": manifest, "key.txt": identity.String()} {
		require.NoError(t, os.WriteFile(filepath.Join(n.dir, name), []byte(text), 0o600))
	}
	applyText(t, manifest)
	n.awaitSigned(t, 4)
	n.kubectl(t, "wait", "vnet", n.namespace, "--for=condition=Ready", "--timeout=5m")
	n.rollcall(t, "scale", "5")
	members := n.requireSigners(t, 5)

	backup := filepath.Join(n.dir, "demo.yaml")
	require.Contains(t, n.outputOf(t, fault.OK, "backup", "--to", backup, "--recipient", identity.Recipient().String()),
		"the genesis, 16 consensus keys and 16 operator keys")
	require.Contains(t, n.outputOf(t, fault.Refused, "backup"), "would omit keys")
	n.outputOf(t, fault.Refused, "backup", "--without-keys", "--to", backup)
	sent, last := n.transactions(t), n.audit.last

	n.audit.haltExpected = true
	n.deleteAllButClaims(t)
	applyText(t, manifest)
	n.awaitFinding(t, "may have its data")
	require.Empty(t, n.kubectl(t, "get", "secrets", "-o", "name"), "a manifest alone generates no keys for the old claims")
	n.deleteAllButClaims(t)

	n.runInDir(t, n.guideBlock(t, "backup-and-restore.md", "Restore", "sh"))
	require.Equal(t, members, n.requireSigners(t, 5))
	n.audit.haltExpected = false
	n.query(t, "a block from before the loss", func(ctx context.Context, node chainview.Node) error {
		blocks, err := node.Blocks(ctx, last.Height, last.Height)
		if err == nil {
			require.Equal(t, []chainview.Block{last}, blocks)
		}
		return err
	})
	require.Equal(t, sent, n.transactions(t), "the manifest's count of 4 has unstaked no validator")

	n.rollcall(t, "scale", "6")
	require.Subset(t, n.requireSigners(t, 6), members)
}

func (n *network) deleteAllButClaims(t *testing.T) {
	t.Helper()
	n.kubectl(t, "delete", "deployments,cronjobs", "--all", "--cascade=foreground")
	n.kubectl(t, "delete", "--all", "vnet,dlock,workflows,workflowtemplates,jobs,statefulsets,pods,services,pdb,networkpolicies,"+
		"secrets,configmaps,leases,rolebindings,roles,serviceaccounts")
}

// runInDir runs the commands of a guide in the network's directory and namespace, and confirms their questions.
func (n *network) runInDir(t *testing.T, script string) {
	t.Helper()
	const inNamespace = `kubectl() {
		case "$1 $2" in
		"rollcall restore") shift; command kubectl rollcall -n "$NS" "$@" --yes ;;
		rollcall*) shift; command kubectl rollcall -n "$NS" "$@" ;;
		*) command kubectl -n "$NS" "$@" ;;
		esac
	}
	`
	t.Log(execute(t, "", "env", "--chdir="+n.dir, "NS="+n.namespace, "sh", "-ec", "exec 2>&1; "+inNamespace+script))
}
