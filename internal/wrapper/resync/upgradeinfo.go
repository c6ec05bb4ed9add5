package resync

import (
	"encoding/json"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/wrapper/atomicfile"
)

// upgradeInfoFile is written by x/upgrade at the halt for an upgrade, and stays afterwards. The new binary reads it at
// that height to add and remove stores. Cosmovisor reads it at every start, and attempts the upgrade unless its current
// binary is already the one for the upgrade that the file names.
const upgradeInfoFile = "data/upgrade-info.json"

type upgradeInfo struct {
	Name   string `json:"name"`
	Height int64  `json:"height"`

	raw []byte
}

// readUpgradeInfo returns the zero value for a file that is absent or damaged.
func readUpgradeInfo(path string) (info upgradeInfo) {
	raw, err := os.ReadFile(path)
	if err != nil || json.Unmarshal(raw, &info) != nil {
		return upgradeInfo{}
	}
	if info.Name == "" || info.Height <= 0 {
		return upgradeInfo{}
	}
	info.raw = raw
	return info
}

// stageUpgradeInfo decides which upgrade-info.json is installed with an extracted archive. It leaves the chosen file in
// stagingDir. nodeInfo is the node's current file, and is normally chosen. The archive's file is chosen only if it
// describes a later upgrade that the node still has to apply.
func (v *Volume) stageUpgradeInfo(nodeInfo upgradeInfo) error {
	path := v.path(stagingDir, upgradeInfoFile)
	head, _ := ReadHead(v.path(stagingDir)) // the height is 0 for another database backend
	if head.Height > 0 && IsBeforeUpgrade(head.Height, nodeInfo.Height) {
		// The archive ends before the node's last upgrade. With the node's file, Cosmovisor could switch binaries too
		// early. The node writes the file again when it reaches the upgrade height.
		nodeInfo = upgradeInfo{}
	}
	if archiveInfo := readUpgradeInfo(path); archiveInfo.Height > nodeInfo.Height && v.mustApply(archiveInfo, head.Height) {
		return nil
	}
	if err := os.RemoveAll(path); err != nil || nodeInfo.raw == nil {
		return err
	}
	return atomicfile.Write(path, nodeInfo.raw)
}

// mustApply reports whether a node needs the upgrade-info.json of an upgrade to continue from data that ends at
// height. height is 0 if it is unknown.
func (v *Volume) mustApply(upgrade upgradeInfo, height int64) bool {
	if height > 0 && height < upgrade.Height {
		return !IsBeforeUpgrade(height, upgrade.Height) // true if the data ends right at the halt for the upgrade
	}
	if _, err := os.Lstat(v.path("cosmovisor")); err != nil {
		// Without Cosmovisor, only the chain binary reads the file, and only at the upgrade height. If the height of
		// the data is unknown, it might be exactly that height, so the file is needed.
		return height == 0
	}
	// If the node has missed the upgrade, Cosmovisor needs the file to switch to the upgrade's binary, provided that
	// the binary is installed.
	hasBinary := slices.ContainsFunc([]string{upgrade.Name, strings.ToLower(upgrade.Name)}, func(name string) bool {
		binaries, _ := os.ReadDir(v.path("cosmovisor", "upgrades", url.PathEscape(name), "bin"))
		return len(binaries) > 0
	})
	return hasBinary && upgrade.Height > readUpgradeInfo(v.path("cosmovisor", "current", "upgrade-info.json")).Height
}
