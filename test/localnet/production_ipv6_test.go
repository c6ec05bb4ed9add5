//go:build chain && long

package localnet_test

import (
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

// inOwnNamespaces reports whether the test has its own network and mounts. If not, it runs the test again in a process
// that has them, which needs root.
func inOwnNamespaces(t *testing.T) bool {
	t.Helper()
	const marker = "ROLLCALL_TEST_IN_NAMESPACES"
	if os.Getenv(marker) != "" {
		mustRun(t, "ip", "link", "set", "lo", "up")
		return true
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
	child.Env = append(os.Environ(), marker+"=1")
	child.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS}
	out, err := child.CombinedOutput()
	t.Log(string(out))
	require.NoError(t, err)
	return false
}

func mustRun(t *testing.T, command string, args ...string) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), command, args...).CombinedOutput()
	require.NoError(t, err, string(out))
}

func TestProductionNodesWithIPv6Addresses(t *testing.T) {
	t.Parallel()
	if !inOwnNamespaces(t) {
		return
	}
	ips := []string{"fd00:10:244::1", "fd00:10:244::2", "fd00:10:244::3"}
	for _, ip := range ips {
		mustRun(t, "ip", "address", "add", ip, "dev", "lo", "nodad")
	}
	n := localnet.Start(t, localnet.Options{Genesis: 2, Accounts: 3, IPs: ips, Prepare: func(n *localnet.Network) {
		n.Configure(0, "app.toml", "state-sync.snapshot-interval = 30")
	}})
	const added = 2
	n.StartNode(added)
	n.WaitSynced(added)
	require.Equal(t, nodeapi.Replaced, awaitResync(t, n, added, nodeapi.ResyncRequest{ID: "by-state-sync"}).Phase)
	requireJoinedAt(t, n, added, createValidator(t, n, added)+2)
	requireReady(t, n, added)
}
