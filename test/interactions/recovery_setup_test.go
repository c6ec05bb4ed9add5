//go:build e2e && (recovery || matrix)

package interactions

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/test/chainview"
)

// recoveryInterval is the number of blocks between two state sync snapshots.
const recoveryInterval = 20

// recoveryOptions describe a devnet that may unjail its validators.
type recoveryOptions struct {
	options
	env map[string]string // of the node container
	// snapshots is a line for app.toml; by default it sets recoveryInterval.
	snapshots string
	// before runs when only the namespace exists.
	before func(*network)
}

// recoveryNetwork returns a network that is not created yet, and is deleted after the test.
func recoveryNetwork(t *testing.T, o options) *network {
	t.Helper()
	t.Parallel()
	n := newNetwork(t, o, t.TempDir())
	t.Cleanup(func() {
		if t.Failed() {
			n.logState(t)
			recoveryLogNodes(t, n)
		}
		n.delete(t)
	})
	return n
}

// recoveryStart returns a healthy network. A test must end with awaitHealthy, which audits the
// remaining blocks for double signatures.
func recoveryStart(t *testing.T, o recoveryOptions) *network {
	t.Helper()
	n := recoveryNetwork(t, o.options)
	objects := n.manifest(t)
	for _, object := range objects {
		o.adapt(t, object)
	}
	if o.before != nil {
		n.apply(t, objects[:1])
		o.before(n)
	}
	n.apply(t, objects)
	n.installReconcile(t)
	n.awaitHealthy(t)
	n.rollcall(t, "scale", strconv.Itoa(n.validators), "--without-argo")
	return n
}

func (o recoveryOptions) adapt(t *testing.T, object *unstructured.Unstructured) {
	t.Helper()
	switch object.GetKind() {
	case "ValidatorNetwork":
		require.NoError(t, unstructured.SetNestedField(object.Object, true, "spec", "safety", "unjail"))
	case "ConfigMap":
		if app, found, _ := unstructured.NestedString(object.Object, "data", "app.toml"); found {
			line := cmp.Or(o.snapshots, fmt.Sprint("state-sync.snapshot-interval = ", recoveryInterval))
			require.NoError(t, unstructured.SetNestedField(object.Object, app+line+"\n", "data", "app.toml"))
		}
	case "StatefulSet":
		node := nodeContainer(t, object)
		for _, name := range slices.Sorted(maps.Keys(o.env)) {
			node["env"] = append(node["env"].([]any), map[string]any{"name": name, "value": o.env[name]})
		}
	}
}

// recoveryLogNodes logs the lines of rollcall-node itself, and the chain binary's errors.
func recoveryLogNodes(t *testing.T, n *network) {
	t.Helper()
	all, _ := tryExecute(t, "", "kubectl", "-n", n.namespace, "logs", "--prefix", "--tail=-1", "-l", validatorSelector) // a pod may not have started
	var lines []string
	for line := range strings.Lines(all) {
		if strings.Contains(line, `"msg":`) || strings.Contains(line, "rollcall-node:") || strings.Contains(line, "ERR") && !strings.Contains(line, "p2p") {
			lines = append(lines, strings.TrimSpace(line[:min(len(line), 500)]))
		}
	}
	t.Log(strings.Join(lines[max(0, len(lines)-80):], "\n"))
}

// recoveryReports returns what a validator's current container has reported.
func recoveryReports(t *testing.T, n *network, ordinal int) nodeapi.Log {
	t.Helper()
	log, _ := tryExecute(t, "", "kubectl", "-n", n.namespace, "logs", n.podName(ordinal), "-c", "node") // empty until it starts
	return nodeapi.ReadLog(log)
}

// recoveryEarliest returns the lowest block that a validator's node has.
func recoveryEarliest(t *testing.T, n *network, ordinal int) int64 {
	t.Helper()
	var status struct {
		Sync struct {
			Earliest int64 `json:"earliest_block_height,string"`
		} `json:"sync_info"`
	}
	n.query(t, "the status of "+n.podName(ordinal), func(ctx context.Context, _ chainview.Node) error {
		return n.node(n.podName(ordinal)).RPC(ctx, "status", nil, &status)
	})
	return status.Sync.Earliest
}
