package node

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
)

// This file reads the genesis ConfigMap of earlier releases, which has no entry later_peers. That ConfigMap is immutable.

// laterPeersFromSummary returns the nodes that network.json lists but that are not in the genesis. It returns nil if
// network.json is missing. It assumes that those nodes use the same headless Service as initialPeers.
func laterPeersFromSummary(dir string, initialPeers []string, ownNodeID string) []string {
	var summary genesis.Summary
	raw, err := os.ReadFile(filepath.Join(dir, "network.json"))
	if err != nil || json.Unmarshal(raw, &summary) != nil || len(initialPeers) == 0 {
		return nil
	}
	_, service, _ := strings.Cut(hostsOf(initialPeers)[0], ".")
	summary.Nodes = slices.DeleteFunc(summary.Nodes, func(n genesis.Node) bool { return n.NodeID == ownNodeID })
	_, later := summary.Peers(func(n genesis.Node) string { return n.Name + "." + service })
	return later
}
