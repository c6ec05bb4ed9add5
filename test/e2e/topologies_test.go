//go:build e2e

package e2e

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/scenario"
)

// checkout is the top directory of the repository.
const checkout = "../.."

var (
	noCluster = &scenario.Cluster{Name: "no-cluster"}

	// The demo starts as it does for a user, with five validators. Its names are fixed.
	demoCluster     = topology{name: "demo", serial: true, start: startDemo, remove: removeDemo}.cluster()
	demoEachCluster = topology{name: "demo-each", serial: true, start: startDemo, remove: removeDemo, env: map[string]string{"WORKLOADS": "each"}}.cluster()

	oneNode = topology{name: "one-node", start: startWithCRDs}.cluster()
	// A node that knows its peers by their pods' names dials outdated addresses while CoreDNS caches them.
	cachedDNS = topology{name: "cached-dns", start: startWithCachedDNS}.cluster()
	// A fault of a node affects the whole cluster.
	fourNodes    = topology{name: "four-nodes", serial: true, start: startWithCRDs, env: map[string]string{"NODES": "4"}}.cluster()
	fourClusters = topology{name: "four-clusters", serial: true, start: startMembers, remove: removeMembers}.cluster()
	withoutArgo  = topology{name: "without-argo", serial: true, start: startWithoutArgo}.cluster()

	// The scenarios on these clusters install the CRDs themselves.
	withoutCRDs  = topology{name: "without-crds", start: startWithoutCRDs}.cluster()
	onlyArgo     = topology{name: "only-argo", serial: true, start: startWithArgo}.cluster()
	emptyCluster = topology{name: "empty", serial: true, start: startEmpty}.cluster()
	// An upgrade begins with the previous CRDs, so it cannot follow another upgrade in the same cluster.
	previousChart = topology{name: "previous-chart", serial: true, start: startWithArgo}.cluster()
)

// topology describes the embedded clusters of some scenarios.
type topology struct {
	name   string
	serial bool
	env    map[string]string // for test/demo/demo.sh and bin/cluster
	start  func(*testing.T)
	remove string // a script; by default it removes one cluster
}

const (
	clusterTool   = `bin/cluster --name "$ROLLCALL_CLUSTER"`
	removeCluster = clusterTool + " down"
	removeMembers = "test/demo/clusters.sh down"
	removeDemo    = "test/demo/demo.sh down"
)

func startDemo(t *testing.T) {
	t.Helper()
	shell(t, "test/demo/demo.sh demo")
	importEnvironment(t, "test/demo/demo.sh env")
	demoIsUnused = true
}

func startEmpty(t *testing.T) {
	t.Helper()
	shell(t, "test/demo/demo.sh build", clusterTool+" up")
	importEnvironment(t, "test/demo/demo.sh env")
}

func startWithoutCRDs(t *testing.T) {
	t.Helper()
	startEmpty(t)
	shell(t, clusterTool+" load out/rollcall.tar")
}

func startWithoutArgo(t *testing.T) {
	t.Helper()
	startEmpty(t)
	shell(t, "images/rollcall-node/image.sh bin --tag "+nodeImage+" --output out/rollcall-node.tar",
		clusterTool+" load out/rollcall.tar out/rollcall-node.tar",
		"kubectl rollcall new definitions | kubectl apply --server-side -f -")
}

func startWithArgo(t *testing.T) {
	t.Helper()
	const argo = `bin/argo-testbed --kubeconfig "$KUBECONFIG"`
	startEmpty(t)
	shell(t, clusterTool+" load $("+argo+" images) out/rollcall.tar out/demo-chain.tar", argo+" install")
}

func startWithCRDs(t *testing.T) {
	t.Helper()
	startWithArgo(t)
	shell(t, "kubectl apply --server-side -k manifests/crds")
}

// startWithCachedDNS makes CoreDNS cache answers for 30 seconds, as kubeadm configures it.
func startWithCachedDNS(t *testing.T) {
	t.Helper()
	startWithCRDs(t)
	kubectl := func(input string, args ...string) string {
		return execute(t, input, "kubectl", append([]string{"-n", "kube-system"}, args...)...)
	}
	settings := strings.NewReplacer(`ttl 1\n`, `ttl 30\n`, `cache 1\n`, `cache 30\n`).Replace(kubectl("", "get", "configmap", "coredns", "-o", "json"))
	require.Contains(t, settings, `cache 30\n`)
	kubectl(settings, "replace", "-f", "-")
	kubectl("", "rollout", "restart", "deployment/coredns")
	kubectl("", "rollout", "status", "deployment/coredns")
}

func startMembers(t *testing.T) {
	t.Helper()
	shell(t, "test/demo/demo.sh build", "CLUSTERS=4 NAMESPACE=demo test/demo/clusters.sh up out/rollcall.tar out/demo-chain.tar")
	importEnvironment(t, "test/demo/clusters.sh env")
}

func (c topology) cluster() *scenario.Cluster {
	return &scenario.Cluster{Name: c.name, Serial: c.serial, Start: c.up}
}

func (c topology) up(t *testing.T) (stop func(*testing.T)) {
	t.Helper()
	c.setEnvironment(t)
	loadedImages.Clear()
	// The preparation may install packages, and a killed run leaves its clusters behind.
	shell(t, "test/demo/demo.sh prepare", removeCluster, removeMembers)
	before := hostState(t)

	remove := sync.OnceValue(func() error { return runScript(context.Background(), cmp.Or(c.remove, removeCluster)) })
	removeOnAbort(t, remove)
	c.start(t)
	return func(t *testing.T) {
		t.Helper()
		require.NoError(t, remove())
		requireHostUnchanged(t, before)
	}
}

// setEnvironment changes the variables of this process until the test ends.
func (c topology) setEnvironment(t *testing.T) {
	t.Helper()
	original := os.Environ()
	t.Cleanup(func() {
		os.Clearenv()
		setVariables(t, original...)
	})
	// The caller's shell may point at a cluster of its own.
	for _, name := range []string{"KUBECONFIG", "KUBE_CONTEXT", "NODES", "CLUSTERS", "WORKLOADS"} {
		require.NoError(t, os.Unsetenv(name))
	}
	setVariables(t, "ROLLCALL_CLUSTER="+clusterName(), ownerVariable)
	for name, value := range c.env {
		setVariables(t, name+"="+value)
	}
}

func setVariables(t *testing.T, assignments ...string) {
	t.Helper()
	for _, assignment := range assignments {
		name, value, _ := strings.Cut(assignment, "=")
		require.NoError(t, os.Setenv(name, value)) //nolint:usetesting // t.Setenv forbids parallel subtests
	}
}

// importEnvironment applies the shell settings that a command prints.
func importEnvironment(t *testing.T, command string) {
	t.Helper()
	all := execute(t, "", "bash", "-ec", `cd "$0"; settings=$(`+command+`); eval "$settings"; env --null --unset=PWD --unset=OLDPWD`, checkout)
	setVariables(t, strings.Split(strings.TrimSuffix(all, "\x00"), "\x00")...)
}

// removeOnAbort removes the cluster when the test ends, on an interrupt, and before go test's time limit.
func removeOnAbort(t *testing.T, remove func() error) {
	t.Helper()
	interrupted, ended := make(chan os.Signal, 1), make(chan struct{})
	signal.Notify(interrupted, syscall.SIGINT, syscall.SIGTERM)
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // the same interrupt ends the reader of the output
	var timeout <-chan time.Time
	if deadline, ok := t.Deadline(); ok {
		timeout = time.After(time.Until(deadline) - 30*time.Second)
	}
	t.Cleanup(func() {
		require.NoError(t, remove())
		signal.Stop(interrupted)
		close(ended)
	})
	go func() {
		cause := "interrupted"
		select {
		case <-ended:
			return
		case <-interrupted:
		case <-timeout:
			cause = "go test's -timeout has expired"
		}
		if err := remove(); err != nil {
			fmt.Fprintln(os.Stderr, err)
		}
		fmt.Fprintln(os.Stderr, cause)
		os.Exit(130)
	}()
}

// shell runs commands in the checkout. They have no time limit, because a first build takes long.
func shell(t *testing.T, commands ...string) {
	t.Helper()
	for _, command := range commands {
		t.Log("$ " + command)
		require.NoError(t, runScript(t.Context(), command))
	}
}

func runScript(ctx context.Context, script string) error {
	// With a pipe, the wait would last as long as any daemon that inherits it.
	output, err := os.CreateTemp("", "rollcall-e2e-")
	if err != nil {
		return err
	}
	defer func() { _, _ = output.Close(), os.Remove(output.Name()) }() // a temporary file

	cmd := exec.CommandContext(ctx, "bash", "-eo", "pipefail", "-c", script)
	cmd.Dir, cmd.Stdout, cmd.Stderr = checkout, output, output
	if err := cmd.Run(); err != nil {
		text, _ := os.ReadFile(output.Name()) // the exit code is the error
		return fmt.Errorf("%s: %w\n%s", script, err, text)
	}
	return nil
}
