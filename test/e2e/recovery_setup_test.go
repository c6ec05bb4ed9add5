//go:build e2e

package e2e

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/test/chainview"
)

// recoveryInterval is the number of blocks between two state sync snapshots.
const recoveryInterval = 20

func snapshotsEvery(blocks int) string { return fmt.Sprint("state-sync.snapshot-interval = ", blocks) }

// recoverable returns the options of a devnet that may unjail its validators, and offers snapshots by default.
func recoverable(o options) options {
	o.unjail = true
	o.appSettings = cmp.Or(o.appSettings, snapshotsEvery(recoveryInterval))
	return o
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
func recoveryReports(t *testing.T, n *network, ordinal int) nodeapi.Reports {
	t.Helper()
	log, _ := tryExecute(t, "", "kubectl", "-n", n.namespace, "logs", n.podName(ordinal), "-c", "node") // empty until it starts
	return nodeapi.ParseReports(log)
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
