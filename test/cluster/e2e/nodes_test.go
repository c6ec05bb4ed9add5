//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// get returns fields of an object in the namespace of the probe.
func (c *target) get(t *testing.T, object, jsonpath string) string {
	t.Helper()
	out, err := c.kubectl(t, "-n", "probe", "get", object, "-o", "jsonpath="+jsonpath)
	require.NoError(t, err)
	return out
}

func (c *target) awaitField(t *testing.T, object, jsonpath, want string) {
	t.Helper()
	eventually(t, object+" "+jsonpath, func() error {
		if got := c.get(t, object, jsonpath); got != want {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

// refused returns the output of a command of the tool that must fail.
func (c *target) refused(t *testing.T, args ...string) string {
	t.Helper()
	out, err := c.command(t.Context(), args...).CombinedOutput()
	require.Error(t, err, "cluster %v: %s", args, out)
	return string(out)
}

func TestWorkers(t *testing.T) {
	const restarts = "{.status.containerStatuses[0].restartCount}"
	c := newTarget(t, "workers")
	before := takeSnapshot(t, c)
	c.run(t, "up", "--nodes=2")
	namespaces := c.namespaces(t)
	require.Equal(t, "zone-a zone-b", c.get(t, "nodes", `{.items[*].metadata.labels.topology\.kubernetes\.io/zone}`))
	require.Contains(t, c.refused(t, "up", "--nodes=3"), "2 worker nodes in 2 zones")

	testProbe(t, c)
	node, other := c.get(t, "pod/probe-0", "{.spec.nodeName}"), c.get(t, "pod/probe-1", "{.spec.nodeName}")
	require.ElementsMatch(t, []string{"worker-1", "worker-2"}, []string{node, other})
	volume := c.get(t, "pvc/data-probe-0", "{.spec.volumeName}")
	require.Equal(t, node, c.get(t, "pv/"+volume, "{.spec.nodeAffinity.required.nodeSelectorTerms[0].matchExpressions[0].values[0]}"))

	reach := func() error {
		address := c.get(t, "pod/probe-0", "{.status.podIP}")
		return c.expect(t, "probe-1", "fetch?url="+url.QueryEscape("http://"+address+":8080/file"), "kept")
	}
	for _, tt := range []struct{ fault, status, restarts string }{{"cut", "cut off", "0"}, {"freeze", "frozen", "0"}, {"kill", "killed", "1"}} {
		t.Run(tt.fault, func(t *testing.T) {
			c.run(t, "node", tt.fault, node)
			require.Error(t, reach())
			require.NoError(t, c.expect(t, "probe-1", "name", "probe-1"), "the other worker continues")
			require.Contains(t, c.refused(t, "status"), "node "+node+": "+tt.status)
			require.Equal(t, tt.fault == "freeze", stopped(t, c.get(t, "pod/probe-0", "{.status.containerStatuses[0].containerID}")))
			c.run(t, "node", "restore", node, "--wait")
			eventually(t, "the pod and its volume", reach)
			c.awaitField(t, "pod/probe-0", restarts, tt.restarts)
		})
	}

	t.Run("a volume is deleted with its claim", func(t *testing.T) {
		directory := filepath.Join(c.state, "data", "volumes", c.get(t, "pvc/data-probe-1", "{.spec.volumeName}"))
		require.DirExists(t, directory)
		_, err := c.kubectl(t, "-n", "probe", "scale", "statefulset/probe", "--replicas=1")
		require.NoError(t, err)
		_, err = c.kubectl(t, "-n", "probe", "delete", "pvc/data-probe-1")
		require.NoError(t, err)
		eventually(t, "the removal of the directory", func() error {
			if _, err := os.Stat(directory); !errors.Is(err, fs.ErrNotExist) {
				return errors.New("it exists")
			}
			return nil
		})
	})

	c.run(t, "node", "freeze", node)
	c.run(t, "node", "kill", other)
	c.run(t, "node", "cut", other)
	require.Contains(t, c.refused(t, "status"), "node "+other+": killed", "a worse fault stays")
	require.Contains(t, c.refused(t, "freeze", node), "cluster node --help")
	require.Contains(t, c.refused(t, "load", "probe.yaml"), "node restore")
	c.awaitField(t, "node/"+node, `{.status.conditions[?(@.type=="Ready")].status}`, "Unknown")
	c.run(t, "down")
	before.requireSame(t, c, namespaces)
}

// stopped reports whether a container has a process that SIGSTOP has stopped.
func stopped(t *testing.T, containerID string) bool {
	t.Helper()
	_, id, _ := strings.Cut(containerID, "://")
	require.NotEmpty(t, id)
	processes, err := filepath.Glob("/proc/[0-9]*")
	require.NoError(t, err)
	for _, p := range processes {
		groups, _ := os.ReadFile(p + "/cgroup") // empty for a process that has exited
		if status, _ := os.ReadFile(p + "/status"); strings.Contains(string(groups), id) && strings.Contains(string(status), "(stopped)") {
			return true
		}
	}
	return false
}
