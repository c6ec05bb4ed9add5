package nodeapi

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// SettingsPath is where Port serves the SettingsDigest of the settings that the node runs with.
const SettingsPath = "/settings"

// GenesisEntry of the settings ConfigMap is read only by the genesis Job.
const GenesisEntry = "genesis.yaml"

// IsRequest reports whether an entry of the settings ConfigMap is a ResyncEntry or a PeerEntry, which Rollcall writes.
func IsRequest(entry string) bool {
	return strings.HasPrefix(entry, PeerEntry("")) || strings.HasPrefix(entry, "resync.")
}

// IsSetting reports whether rollcall-node applies an entry of the settings ConfigMap to the chain binary's configuration.
func IsSetting(entry string) bool { return strings.HasSuffix(entry, ".toml") }

// SettingsDigest identifies the settings among the entries of a ConfigMap.
func SettingsDigest(entries map[string]string) string {
	sum := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		if IsSetting(name) {
			fmt.Fprintf(sum, "%q %q\n", name, entries[name])
		}
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}
