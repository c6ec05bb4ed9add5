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

// topology reads the user's config.toml. It ignores invalid TOML, which configure reports.
func (f settingsFiles) topology() (t topology) {
	own, _ := f.parse("config.toml")
	p2p := map[string]any{"persistent_peers": "", "external_address": ""}
	mergeSettings(map[string]any{"p2p": p2p}, own)
	list, _ := p2p["persistent_peers"].(string)
	for peer := range strings.SplitSeq(list, ",") {
		peer = strings.TrimSpace(peer)
		if peer != "" {
			t.peers = append(t.peers, peer)
		}
	}
	t.externalAddress, _ = p2p["external_address"].(string)
	return t
}

// choosePeers returns the node's persistent peers. On an existing chain, the user's peers, if any, replace the
// discovered peers. On a new chain the node uses both, because the network's own nodes are the only nodes of that
// chain.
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

// externalAddressSetting returns the user's p2p.external_address, which overrides the pod's IP address. It returns
// nil if the user has not set it.
func (f settingsFiles) externalAddressSetting() map[string]any {
	if address := f.topology().externalAddress; address != "" {
		return map[string]any{"p2p": map[string]any{"external_address": address}}
	}
	return nil
}
