//go:build e2e

package e2e

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// chartRelease is what a user downloads: a directory with the packaged chart, the manifests and the plugin.
type chartRelease struct {
	dir   string
	helms string // a directory for each version of Helm
}

const chartArchive = "rollcall-1.2.3.tgz"

// makeDist runs make dist with these variables, imports both images, and unpacks the plugin. It returns
// the directory with the files, which is outside the checkout.
func makeDist(t *testing.T, variables ...string) string {
	t.Helper()
	dir := t.TempDir()
	execute(t, "", "make", append([]string{"-C", "../..", "dist", "NATIVE=1", "DIST=" + dir}, variables...)...)
	execute(t, "", "cluster", clusterArgs("load", filepath.Join(dir, "rollcall-image.tar"), filepath.Join(dir, "rollcall-node-image.tar"))...)
	execute(t, "", "tar", "-C", dir, "-xzf", filepath.Join(dir, "kubectl-rollcall-linux-"+runtime.GOARCH+".tar.gz"))
	return dir
}

// chartPackage builds a release, and installs both versions of Helm.
func chartPackage(t *testing.T) chartRelease {
	t.Helper()
	r := chartRelease{dir: makeDist(t, "IMAGE=local.test/rollcall-release", "VERSION=v1.2.3"), helms: t.TempDir()}
	for _, name := range []string{"helm3", "helm4"} {
		require.NoError(t, os.Mkdir(filepath.Join(r.helms, name), 0o755))
		require.NoError(t, os.Symlink(strings.TrimSpace(execute(t, "", "../tool.sh", name)), filepath.Join(r.helms, name, "helm")))
	}
	return r
}

// shell returns a function that runs a command line in the release's directory, outside the checkout.
func (r chartRelease) shell(n *network, helm string) func(t *testing.T, line string) string {
	return func(t *testing.T, line string) (output string) {
		t.Helper()
		path := strings.Join([]string{r.dir, filepath.Join(r.helms, helm), os.Getenv("PATH")}, ":")
		var err error
		done := make(chan struct{})
		go func() {
			defer close(done)
			output, err = tryExecute(t, "", "env", "--chdir="+r.dir, "PATH="+path, "sh", "-c", "exec 2>&1; "+line+" -n "+n.namespace)
		}()
		n.until(t, line, func() bool {
			select {
			case <-done:
				return true
			default:
				return false
			}
		})
		require.NoError(t, err)
		t.Logf("$ %s\n%s", line, output)
		return output
	}
}

// chartChain starts a devnet's validators, and leaves nothing of Rollcall in their namespace.
func chartChain(t *testing.T, n *network, manifest []*unstructured.Unstructured) {
	t.Helper()
	n.apply(t, slices.DeleteFunc(manifest, func(o *unstructured.Unstructured) bool {
		return o.GetLabels()["app.kubernetes.io/name"] == "rollcall" || strings.HasPrefix(o.GetName(), "rollcall-network-")
	}))
	n.awaitHealthy(t)
	n.kubectl(t, "delete", "validatornetwork", n.namespace) // only the genesis Job needed it
}

// chartData identifies the objects that an uninstall must keep, and the running pods.
func (n *network) chartData(t *testing.T) string {
	t.Helper()
	const identities = `jsonpath={range .items[*]}{.kind} {.metadata.name} {.metadata.uid} {.metadata.deletionTimestamp}{"\n"}{end}`
	return n.kubectl(t, "get", "-o", identities, "-l", "app.kubernetes.io/name!=rollcall,owner!=helm", "secrets,configmaps,persistentvolumeclaims,roles,validatornetworks") +
		n.kubectl(t, "get", "-o", identities, "-l", validatorSelector, "pods")
}
