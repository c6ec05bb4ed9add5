//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

const registryUser, registryPassword = "ann", "not-a-secret"

// registry is Debian's docker-registry, with a password. containerd uses HTTP for a loopback address, so one
// process serves the cluster's network namespace, and another serves the host from the same directory.
type registry struct {
	address, dir string
	// stopInCluster begins an outage for the kubelet.
	stopInCluster func()
}

func startRegistry(t *testing.T, n *network) *registry {
	t.Helper()
	free, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	r := &registry{address: free.Addr().String(), dir: t.TempDir()}
	require.NoError(t, free.Close())
	execute(t, "", "htpasswd", "-Bbc", filepath.Join(r.dir, "htpasswd"), registryUser, registryPassword)
	config := fmt.Sprintf(`{version: 0.1, storage: {filesystem: {rootdirectory: data}}, http: {addr: %q}, auth: {htpasswd: {realm: test, path: htpasswd}}}`, r.address)
	require.NoError(t, os.WriteFile(filepath.Join(r.dir, "config.yml"), []byte(config), 0o600))
	r.serve(t, n, "env")
	r.startInCluster(t, n)
	return r
}

func (r *registry) startInCluster(t *testing.T, n *network) {
	t.Helper()
	pid := strings.TrimSpace(execute(t, "", "cluster", clusterArgs("pid", "containerd")...))
	r.stopInCluster = r.serve(t, n, "nsenter", "--net", "--target", pid, "--")
}

// serve starts a process of the registry through a wrapper command.
func (r *registry) serve(t *testing.T, n *network, wrapper string, args ...string) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	cmd := exec.CommandContext(ctx, wrapper, append(args, "docker-registry", "serve", "config.yml")...)
	// The registry would take a variable such as REGISTRY_AUTH_FILE for a setting.
	cmd.Dir, cmd.Env, cmd.SysProcAttr = r.dir, []string{"PATH=" + os.Getenv("PATH")}, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	p := background(t, cmd)
	n.during(t, p, "the registry's start", func() bool { return strings.Contains(p.output.String(), "listening on") })
	return func() {
		cancel()
		<-p.done
	}
}

// registryUserShell runs commands in the directory of a release, as a user of the registry.
type registryUserShell struct {
	dir, namespace string
	env            []string
	page           *strings.Replacer // from the guide's examples to this test's names
}

func newRegistryUserShell(t *testing.T, n *network, r *registry, chain string) registryUserShell {
	t.Helper()
	dir, home := t.TempDir(), t.TempDir()
	execute(t, "", "make", "-C", checkout, "dist", "NATIVE=1", "VERSION=v1.2.3", "DIST="+dir)
	execute(t, "", "tar", "-C", dir, "-xzf", filepath.Join(dir, "kubectl-rollcall-linux-"+runtime.GOARCH+".tar.gz"))
	insecure := filepath.Join(home, "registries.conf")
	require.NoError(t, os.WriteFile(insecure, fmt.Appendf(nil, "[[registry]]\nlocation = %q\ninsecure = true\n", r.address), 0o600))
	helm := filepath.Dir(strings.TrimSpace(execute(t, "", "../tool.sh", "helm4")))
	credentials := " --username " + registryUser + " --password " + registryPassword
	return registryUserShell{
		dir: dir, namespace: n.namespace,
		env: []string{
			"PATH=" + dir + ":" + helm + ":" + os.Getenv("PATH"), "HOME=" + home, "REGISTRY_AUTH_FILE=" + filepath.Join(home, "auth.json"),
			"CONTAINERS_REGISTRIES_CONF=" + insecure, "USERNAME=" + registryUser, "PASSWORD=" + registryPassword, "CHAIN=demo-chain", "CHAIN_IMAGE=" + chain,
		},
		// The test has neither TLS, nor a terminal for the password, nor Argo.
		page: strings.NewReplacer("registry.example.com", r.address,
			"skopeo login", "skopeo login --tls-verify=false"+credentials, "skopeo copy", "skopeo copy --dest-tls-verify=false",
			"helm registry login", "helm registry login --plain-http"+credentials, "helm push", "helm push --plain-http", "helm install", "helm install --plain-http --set image.pullPolicy=Always",
			"new devnet", "new devnet --without-argo --chain-id "+chainID),
	}
}

func (s registryUserShell) run(t *testing.T, script string) string {
	t.Helper()
	script = strings.ReplaceAll(s.page.Replace(script), "my-chain", s.namespace)
	t.Log("$ " + script)
	return execute(t, "", "env", append(append([]string{"--chdir=" + s.dir}, s.env...), "bash", "-eo", "pipefail", "-c", script)...)
}

// follow runs the block of the guide that contains a text.
func (s registryUserShell) follow(t *testing.T, text string) {
	t.Helper()
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(readFile(t, checkout+"/docs/guides/cluster-requirements.md"), -1) {
		if strings.Contains(block[1], text) {
			s.run(t, block[1])
			return
		}
	}
	require.Fail(t, "the guide has no block with "+text)
}

// Every image comes from a registry with a password, and the Kubernetes node has cached none.
func privateRegistry(t *testing.T, n *network) {
	r := startRegistry(t, n)
	chain := r.address + "/chain:v1"
	user := newRegistryUserShell(t, n, r, chain)
	user.follow(t, "skopeo login")
	copyAsTheReleaseDoes(t, user, r)
	user.run(t, "skopeo copy docker-archive:"+buildImage(t, chain, binary(t, "demo-chain"))+" docker://"+chain)
	user.run(t, "kubectl apply --server-side -f crds.yaml; kubectl create namespace my-chain")
	user.follow(t, "create secret docker-registry")

	user.follow(t, "--image-pull-secret")
	user.run(t, `sed -i -E 's#^( +)image: .*/chain:v1.?$#&\n\1imagePullPolicy: Always#' devnet.yaml; kubectl apply -f devnet.yaml`)
	user.run(t, "kubectl -n my-chain wait statefulset/validator --for=jsonpath='{.status.readyReplicas}'=4 --timeout=4m")
	n.installed.plugin = filepath.Join(user.dir, "kubectl-rollcall")
	n.awaitHealthy(t)
	n.rollcall(t, "scale", "5")
	n.requireSigners(t, 5)

	r.stopInCluster()
	before := n.podUIDs(t)
	for _, args := range [][]string{{"roll", "--dry-run"}, {"roll"}} {
		p := n.submit(t, args...)
		n.requireExit(t, p, fault.Refused)
		t.Log(p.output.String())
		require.Regexp(t, "(?s)cannot pull image "+chain+".*connection refused.*registry "+r.address+" responds", p.output.String())
	}
	require.Equal(t, before, n.podUIDs(t))
	require.Empty(t, n.resource(t).Status.FailedRevisions)
	doctor := n.submit(t, "doctor")
	n.exitCode(t, doctor)
	require.Regexp(t, `pull policy +warning .*`+chain, doctor.output.String())

	r.startInCluster(t, n)
	n.rollcall(t, "roll")
	for name, uid := range n.podUIDs(t) {
		require.NotEqual(t, before[name], uid, name)
	}
	n.requireSigners(t, 5)
	require.Empty(t, n.listPods(t, "app.kubernetes.io/component=pull"))

	installChartFromRegistry(t, user, r)
}

// installChartFromRegistry uses another namespace. Its pull policy keeps the node's cache from hiding a missing secret.
func installChartFromRegistry(t *testing.T, user registryUserShell, r *registry) {
	t.Helper()
	user.namespace += "-helm"
	user.run(t, "kubectl create namespace my-chain")
	user.follow(t, "create secret docker-registry")
	user.follow(t, "helm install")
	user.run(t, "kubectl -n my-chain rollout status deployment/rollcall-watch --timeout=3m")
	require.Contains(t, user.run(t, "kubectl -n my-chain get pods -o jsonpath={..image}"), r.address+"/rollcall@sha256:")
}

// copyAsTheReleaseDoes runs the copy command of the release workflow, whose digest the manifests must name.
func copyAsTheReleaseDoes(t *testing.T, user registryUserShell, r *registry) {
	t.Helper()
	command := regexp.MustCompile(`skopeo copy (.*\\\n)*.*`).FindString(readFile(t, checkout+"/.github/workflows/release.yaml"))
	digest := user.run(t, "ln -s . dist; RUNNER_TEMP=$HOME VERSION=v1.2.3 IMAGE="+r.address+"/release suffix=\n"+command+" >&2\ncat $HOME/digest")
	require.Regexp(t, "^sha256:[0-9a-f]{64}$", digest)
	require.Contains(t, readFile(t, filepath.Join(user.dir, "install-namespaced.yaml")), "rollcall@"+digest)
}
