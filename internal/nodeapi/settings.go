package nodeapi

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// SettingsPath is the path on Port that serves the SettingsDigest of the running node's settings.
const SettingsPath = "/settings"

// GenesisEntry is the entry of the settings ConfigMap that only the genesis Job reads.
const GenesisEntry = "genesis.yaml"

// IsRequest reports whether an entry of the settings ConfigMap is a ResyncEntry or a PeerEntry, which Rollcall writes.
func IsRequest(entry string) bool {
	return strings.HasPrefix(entry, PeerEntry("")) || strings.HasPrefix(entry, "resync.")
}

// IsSetting reports whether rollcall-node applies an entry of the settings ConfigMap to the chain binary's configuration.
func IsSetting(entry string) bool { return strings.HasSuffix(entry, ".toml") }

// SettingsDigest returns a SHA-256 of those entries of a ConfigMap that are settings.
func SettingsDigest(entries map[string]string) string {
	sum := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		if IsSetting(name) {
			fmt.Fprintf(sum, "%q %q\n", name, entries[name])
		}
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}
