//go:build e2e

package e2e

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// laptopTools are all that a laptop has besides its tar. macOS lacks timeout, flock, sha256sum and GNU's realpath.
const laptopTools = "bash cat cp curl cut dirname env git go grep gzip install kubectl ls make mkdir mktemp mv rm sed sh shasum sleep tail tee touch true uname wc"

// newLaptop returns a function that runs a command in a copy of the checkout, as user 1000 without capabilities. A user
// namespace gives that user the files of the test's user, and so Go's caches.
func newLaptop(t *testing.T) func(command string) string {
	t.Helper()
	checkout, tools := t.TempDir(), t.TempDir()
	execute(t, "", "sh", "-ec", `git -C ../.. ls-files --cached --others --exclude-standard | tar -C ../.. -c -T - | tar -x -C "$0"`, checkout)
	links := map[string]string{"tar": binary(t, "bsdtar"), "tilt": strings.TrimSpace(execute(t, "", "../tool.sh", "tilt"))}
	for name := range strings.FieldsSeq(laptopTools) {
		links[name] = binary(t, name)
	}
	for name, target := range links {
		require.NoError(t, os.Symlink(target, filepath.Join(tools, name)))
	}
	// Like the container engine behind kind, a privileged process imports the archives.
	engine := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		archive := filepath.Join(checkout, "out", filepath.Base(r.FormValue("archive")))
		if _, err := tryExecute(t, "", "cluster", clusterArgs("load", archive)...); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	}))
	t.Cleanup(engine.Close)
	load := "#!/bin/sh\ncurl --silent --fail-with-body --noproxy '*' --data-urlencode \"archive=$1\" " + engine.URL
	require.NoError(t, os.WriteFile(filepath.Join(tools, "load"), []byte(load), 0o755))
	return func(command string) string {
		out := execute(t, "", "unshare", "--map-user=1000", "--map-group=1000", "env", "--chdir="+checkout, "PATH="+tools, "LOAD=load",
			"TILT_DISABLE_ANALYTICS=1", "TILT_DEV_DIR="+t.TempDir(), "bash", "-ec", command)
		t.Logf("$ %s\n%s", command, out)
		return out
	}
}

func laptopCommands(t *testing.T, n *network) {
	run := newLaptop(t)
	n.namespace = "rollcall-demo"
	own := " KUBE_CONTEXT=" + strings.TrimSpace(n.kubectl(t, "config", "current-context"))
	require.Regexp(t, `^1000\nCapEff:\s+0+\n`, run(`echo $EUID; grep CapEff /proc/self/status`))

	require.Contains(t, run("make demo"+own), "job scale-")
	n.awaitHealthy(t)
	require.Len(t, n.validatorSet(t), 5)

	before := n.podUIDs(t)
	require.Contains(t, run("tilt ci --port 0"), "5 validators signed")
	require.Equal(t, before, n.podUIDs(t), "Tilt restarts no validator")

	run("make down" + own)
	require.Empty(t, n.listPods(t, ""))

	run("make dist NATIVE=1 VERSION=v1.2.3")
	require.Contains(t, run("cd dist; shasum -c SHA256SUMS; tar -xzf kubectl-rollcall-*.tar.gz; ./kubectl-rollcall version"), "v1.2.3")
}
