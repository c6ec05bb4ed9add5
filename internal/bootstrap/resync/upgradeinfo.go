package resync

import (
	"encoding/json"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/atomicfile"
)

// upgradeInfoFile is written by x/upgrade at the halt for an upgrade, and stays afterwards. The new
// binary reads it at that height to add and remove stores. Cosmovisor reads it at every start, and
// attempts the upgrade unless its current binary has that name.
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

// stageUpgradeInfo decides which upgrade-info.json is installed with an extracted archive. The node keeps its own
// file, unless it still has to apply the upgrade that the archive's file names.
func (v *Volume) stageUpgradeInfo(own upgradeInfo) error {
	path := v.path(stagingDir, upgradeInfoFile)
	head, _ := ReadHead(v.path(stagingDir)) // the height is 0 for another database backend
	if head.Height > 0 && Predates(head.Height, own.Height) {
		own = upgradeInfo{} // Cosmovisor could switch too early; the node writes the file again at the height
	}
	if published := readUpgradeInfo(path); published.Height > own.Height && v.mustApply(published, head.Height) {
		return nil
	}
	if err := os.RemoveAll(path); err != nil || own.raw == nil {
		return err
	}
	return atomicfile.Write(path, own.raw)
}

// mustApply reports whether a node needs the upgrade-info.json of an upgrade to continue from data that ends at
// height. height is 0 if it is unknown.
func (v *Volume) mustApply(u upgradeInfo, height int64) bool {
	if height > 0 && height < u.Height {
		return !Predates(height, u.Height)
	}
	if _, err := os.Lstat(v.path("cosmovisor")); err != nil {
		// Data of unknown height may end right at the upgrade. At any other height the binary ignores the file.
		return height == 0
	}
	// A node that has missed the upgrade needs the file to switch to the binary that it has prepared.
	prepared := slices.ContainsFunc([]string{u.Name, strings.ToLower(u.Name)}, func(name string) bool {
		binaries, _ := os.ReadDir(v.path("cosmovisor", "upgrades", url.PathEscape(name), "bin"))
		return len(binaries) > 0
	})
	return prepared && u.Height > readUpgradeInfo(v.path("cosmovisor", "current", "upgrade-info.json")).Height
}
