package node

import (
	"slices"
	"strings"
)

// sentrySettings holds the p2p settings with which a user puts a node behind sentries.
type sentrySettings struct {
	peers           []string // p2p.persistent_peers
	externalAddress string   // p2p.external_address
}

// sentrySettings reads the p2p settings from the user's config.toml. It ignores invalid TOML, because
// Config.writeConfigFiles reports that error.
func (f settingsFiles) sentrySettings() (result sentrySettings) {
	userConfig, _ := f.parse("config.toml")
	p2p := map[string]any{"persistent_peers": "", "external_address": ""}
	mergeSettings(map[string]any{"p2p": p2p}, userConfig)
	list, _ := p2p["persistent_peers"].(string)
	for peer := range strings.SplitSeq(list, ",") {
		peer = strings.TrimSpace(peer)
		if peer != "" {
			result.peers = append(result.peers, peer)
		}
	}
	result.externalAddress, _ = p2p["external_address"].(string)
	return result
}

// choosePeers returns the node's persistent peers. If the node joins an existing chain, the peers in the user's
// config.toml, if any, replace the discovered peers. On a chain that Rollcall has created, the node uses both lists,
// because the discovered peers are that chain's only other nodes, and the node must stay connected to them.
func (c Config) choosePeers(userFiles settingsFiles, discovered []string) []string {
	peers := userFiles.sentrySettings().peers
	if len(peers) > 0 && c.Join.ChainID != "" {
		return peers
	}
	for _, peer := range discovered {
		if !slices.Contains(peers, peer) {
			peers = append(peers, peer)
		}
	}
	return peers
}

// externalAddressSetting returns the user's p2p.external_address, which overrides the pod's IP address. It returns
// nil if the user has not set it.
func (f settingsFiles) externalAddressSetting() map[string]any {
	if address := f.sentrySettings().externalAddress; address != "" {
		return map[string]any{"p2p": map[string]any{"external_address": address}}
	}
	return nil
}
