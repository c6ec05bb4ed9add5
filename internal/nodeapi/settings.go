package nodeapi

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// SettingsPath is the path on rollcall-node's HTTP port that serves the SettingsDigest of the settings that the node
// runs with.
const SettingsPath = "/settings"

// GenesisEntry is the entry of the settings ConfigMap that only the genesis Job reads.
const GenesisEntry = "genesis.yaml"

// IsWrittenByRollcall reports whether Rollcall, and not the user, writes an entry of the settings ConfigMap. Those
// entries are the resync requests (ResyncEntry) and the addresses of added peers (PeerEntry).
func IsWrittenByRollcall(entry string) bool {
	return strings.HasPrefix(entry, PeerEntry("")) || strings.HasPrefix(entry, "resync.")
}

// IsSetting reports whether rollcall-node applies an entry of the settings ConfigMap to the chain binary's configuration.
func IsSetting(entry string) bool { return strings.HasSuffix(entry, ".toml") }

// NeedsRestart reports whether an edit of an entry of the settings ConfigMap reaches a node only at its next start.
func NeedsRestart(entry string) bool {
	return !IsWrittenByRollcall(entry) && entry != GenesisEntry && entry != SyncModeEntry
}

// SettingsDigest returns a SHA-256 of the TOML files among a ConfigMap's entries.
func SettingsDigest(entries map[string]string) string {
	sum := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		if IsSetting(name) {
			fmt.Fprintf(sum, "%q %q\n", name, entries[name])
		}
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}

// SettingsConfigMap is the ConfigMap with the settings of rollcall-node, the overrides for the genesis, and Rollcall's requests.
const SettingsConfigMap = "chain-settings"

// ExitCodeBadSettings is the exit code of rollcall-node after a node has failed with changed settings. The next start in the same pod
// uses the last settings that worked. It is EX_CONFIG of sysexits.h.
const ExitCodeBadSettings = 78
