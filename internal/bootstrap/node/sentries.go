package node

import (
	"slices"
	"strings"
)

// topology holds the p2p settings with which a user puts a node behind sentries.
type topology struct {
	peers           []string // p2p.persistent_peers
	externalAddress string   // p2p.external_address
}

// topology returns what the user's config.toml specifies. Invalid TOML, which configure reports,
// specifies nothing.
func (f settingsFiles) topology() (t topology) {
	own, _ := f.parse("config.toml")
	p2p := map[string]any{"persistent_peers": "", "external_address": ""}
	put(map[string]any{"p2p": p2p}, own)
	list, _ := p2p["persistent_peers"].(string)
	for peer := range strings.SplitSeq(list, ",") {
		if peer = strings.TrimSpace(peer); peer != "" {
			t.peers = append(t.peers, peer)
		}
	}
	t.externalAddress, _ = p2p["external_address"].(string)
	return t
}

// choosePeers returns the user's peers, if there are any, in place of those that were found. A node
// of a new chain keeps both, because the network's other nodes are the whole chain.
func (c Config) choosePeers(user settingsFiles, found []string) []string {
	all := user.topology().peers
	if len(all) > 0 && c.Join.ChainID != "" {
		return all
	}
	for _, peer := range found {
		if !slices.Contains(all, peer) {
			all = append(all, peer)
		}
	}
	return all
}

// keptAddress is the setting that overrides the pod's own address; empty if the user has none.
func (f settingsFiles) keptAddress() map[string]any {
	if address := f.topology().externalAddress; address != "" {
		return map[string]any{"p2p": map[string]any{"external_address": address}}
	}
	return nil
}
