//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/observe"
)

// ownerVariable is inherited by the processes that this test starts. Other tests may run beside it.
var ownerVariable = fmt.Sprint("E2E_OWNER=", os.Getpid())

// hostState lists all that a cluster might leave on the host, except processes.
func hostState(t *testing.T) string {
	t.Helper()
	return execute(t, "", "bash", "-ec", `
		echo mounts:; cut -d' ' -f3- /proc/self/mountinfo | sort
		echo interfaces:; ip -brief link | cut -d' ' -f1 | sort
		echo rules:; nft --stateless list ruleset; ip rule; ip route show table all
		echo control groups:; find /sys/fs/cgroup -type d -name "rollcall-$0-*" 2>/dev/null | sort
		echo paths:; ls -d /var/lib/kubelet /var/lib/cni /var/lib/etcd /var/log/pods /run/netns /run/containerd \
			"$HOME/.cache/rollcall/clusters/$0"{,-[a-h]} 2>/dev/null || true`, clusterName())
}

func requireHostUnchanged(t *testing.T, before string) {
	t.Helper()
	require.Equal(t, before, hostState(t), "what the cluster has left on the host")
	observe.Until(t, 10*time.Second, 100*time.Millisecond, "the end of the cluster's processes", func(context.Context) error {
		if left := startedProcesses(); len(left) > 0 {
			return fmt.Errorf("these processes are left: %q", left)
		}
		return nil
	})
}

// startedProcesses describes the processes of this test and of its cluster. A zombie has no command line.
func startedProcesses() (all []string) {
	dirs, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	for _, dir := range dirs {
		pid, _ := strconv.Atoi(filepath.Base(dir)) // digits only, by the pattern
		command := procFile(pid, "cmdline")
		inherited := strings.Contains(procFile(pid, "environ"), ownerVariable+"\x00")
		inCluster := ownControlGroup.MatchString(procFile(pid, "cgroup")) || strings.Contains(command, "/clusters/"+clusterName()+"/")
		if command != "" && (inherited || inCluster) {
			all = append(all, fmt.Sprint(pid, " ", programOf(pid)))
		}
	}
	return all
}
