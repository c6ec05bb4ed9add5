package node

import (
	"fmt"
	"strconv"
)

// A node that has used state sync lacks the blocks and transactions below its snapshot. This file determines which
// nodes have the whole history that the network retains.

// retainedBlocks returns min-retain-blocks of the ConfigMap's app.toml; 0 if the nodes keep all blocks.
func (c Config) retainedBlocks() int64 {
	files, _ := readSettingsFiles(c.SettingsDir) // invalid settings are reported when they are applied
	settings, _ := files.parse("app.toml")
	for name, value := range settings {
		if normalizeKey(name) == "min_retain_blocks" {
			blocks, _ := strconv.ParseInt(fmt.Sprint(value), 10, 64)
			return max(0, blocks)
		}
	}
	return 0
}

// hasWholeHistory reports whether a peer has every block that the network retains.
func (n localNode) hasWholeHistory(p peer) bool {
	return p.Earliest <= max(1, n.initialHeight) || n.retainedBlocks > 0 && p.Height-p.Earliest >= n.retainedBlocks-maxInSyncLag
}

// canSpareHistory reports whether this node may give up its old blocks to catch up faster. Two siblings must have the
// whole history, so that clients still find it while one of them restarts.
func (n localNode) canSpareHistory(report siblingReport) bool {
	complete := 0
	for _, s := range report.siblings {
		if n.hasWholeHistory(s.peer) {
			complete++
		}
	}
	return complete >= 2
}
