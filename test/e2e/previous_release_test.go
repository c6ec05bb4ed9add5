//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/scenario"
)

// previousCommit is the last release. Update it after each release.
const previousCommit = "c3cdd378"

const previousImage, previousNodeImage = "local.test/rollcall:previous", "local.test/rollcall-node:previous"

// previousDir has the sources, the binaries and the images of the previous release.
func previousDir() (string, error) {
	cache, err := os.UserCacheDir()
	return filepath.Join(cache, "rollcall", "releases", previousCommit), err
}

var previousBuild = scenario.Build{Name: "release " + previousCommit, Run: func(ctx context.Context) error {
	dir, err := previousDir()
	if err != nil {
		return err
	}
	return runScript(ctx, fmt.Sprintf(`
		commit=%s dir=%q
		[ ! -e "$dir/complete" ] || exit 0
		git cat-file -e "$commit" || { echo "this clone has no commit $commit; run: git fetch --unshallow"; exit 1; }
		mkdir -p "$dir"
		git archive "$commit" | tar -x -C "$dir"
		cd "$dir"
		CGO_ENABLED=0 go build -buildvcs=false -o bin/ ./cmd/rollcall ./cmd/rollcall-node ./cmd/kubectl-rollcall
		images/rollcall/image.sh bin --tag %s --output rollcall.tar
		images/rollcall-node/image.sh bin --tag %s --output rollcall-node.tar
		touch complete`, previousCommit, dir, previousImage, previousNodeImage))
}}

// The previous release creates and scales a network. The installation is then upgraded
// as in docs/guides/upgrade-rollcall.md.
func continuePreviousRelease(t *testing.T, n *network) {
	dir, err := previousDir()
	require.NoError(t, err)
	execute(t, "", "cluster", clusterArgs("load", filepath.Join(dir, "rollcall.tar"), filepath.Join(dir, "rollcall-node.tar"))...)
	applyCRDs := func(r rollcallRelease) {
		execute(t, execute(t, "", r.plugin, "new", "definitions"), "kubectl", "apply", "--server-side", "--force-conflicts", "-f", "-")
		execute(t, "", "kubectl", "wait", "--for=condition=Established", "crds", "--all")
	}

	n.installed = rollcallRelease{filepath.Join(dir, "bin", "kubectl-rollcall"), previousImage, previousNodeImage}
	applyCRDs(n.installed)
	n.apply(t, n.manifest(t))
	n.awaitHealthy(t)
	n.rollcall(t, "scale", "5")
	members := n.requireSigners(t, 5)
	backup := filepath.Join(n.dir, "backup.yaml")
	n.rollcall(t, "backup", "--to", backup)
	sent := n.transactions(t)

	install := func(r rollcallRelease) {
		pods := n.podUIDs(t)
		n.installed = r
		n.apply(t, n.manifest(t))
		n.kubectl(t, "rollout", "status", "deployment/rollcall-watch", "--timeout=3m")
		n.kubectl(t, "wait", "jobs", "-l", "app.kubernetes.io/component=genesis", "--for=condition=Complete", "--timeout=3m")
		n.reconcile(t)
		require.Equal(t, pods, n.podUIDs(t), "pods after the installation")
		require.Equal(t, members, n.requireSigners(t, 5))
		require.Equal(t, sent, n.transactions(t))
	}

	n.installed = thisRelease
	require.Contains(t, n.outputOf(t, fault.Config, "roll"), "upgrade-rollcall.md", "a run against the previous templates")

	applyCRDs(thisRelease)
	install(thisRelease) // the API server rejects a changed claim template
	n.rollcall(t, "rbac", "--apply")
	require.NotEmpty(t, n.resource(t).Status.Workloads, "the workloads that the guard protects")
	n.kubectl(t, "annotate", "vnet", "--all", v1alpha1.DisposableAnnotation+"-")
	for _, object := range []string{"statefulset/validator", "pvc/data-validator-4", "secret/validator-4-keys", "configmap/chain-genesis", "service/validator", "vnet/" + n.resource(t).Name} {
		output, err := tryExecute(t, "", "kubectl", "-n", n.namespace, "delete", object, "--dry-run=server")
		require.Contains(t, fmt.Sprint(output, err), "guard.rollcall.dev", "the deletion of %s", object)
	}
	n.kubectl(t, "annotate", "vnet", "--all", v1alpha1.DisposableAnnotation+"=true")
	n.rollcall(t, "restore", backup, "--dry-run")
	n.rollcall(t, "roll")
	n.reconcile(t)
	n.rollcall(t, "doctor")
	for _, p := range n.listPods(t, validatorSelector) {
		require.Equal(t, thisRelease.nodeImage, p.Spec.InitContainers[0].Image, "the image of rollcall-node in pod %s", p.Name)
	}
	require.Equal(t, members, n.requireSigners(t, 5))

	leaving := n.rosterEntry(t, 4).Address
	require.Contains(t, n.outputOf(t, fault.OK, "scale", "4"), "Plan: scale-down from 5 to 4")
	require.NotContains(t, n.requireSigners(t, 4), leaving)
	require.Equal(t, sent+1, n.transactions(t))
	require.Equal(t, v1alpha1.OperationSucceeded, n.resource(t).Status.LastOperation.Phase)
}
