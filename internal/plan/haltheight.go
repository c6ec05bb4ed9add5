package plan

import (
	"fmt"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// HaltUpgrade returns the entry of spec.upgrades for an upgrade at a halt height.
func HaltUpgrade(height int64, image string) v1alpha1.UpgradeSpec {
	return v1alpha1.UpgradeSpec{Name: fmt.Sprint("halt-height-", height), Image: image, HaltHeight: height}
}

// NextHaltHeight returns the lowest halt height of spec.upgrades that has not started and is not
// below a height; 0 if there is none.
func NextHaltHeight(n *v1alpha1.ValidatorNetwork, height int64) (next int64) {
	for _, entry := range FutureUpgrades(n) {
		if entry.HaltHeight >= max(1, height) && (next == 0 || entry.HaltHeight < next) {
			next = entry.HaltHeight
		}
	}
	return next
}

// HaltHeightChange is what a roll must do so that the nodes' halt height matches spec.upgrades.
type HaltHeightChange struct {
	Height int64 // 0 removes the setting
	// Templates and Pods are the validators whose pod template, or pod, has another value.
	Templates, Pods workload.Wanted
}

// Empty reports whether all nodes have the right halt height.
func (h HaltHeightChange) Empty() bool { return len(h.Templates)+len(h.Pods) == 0 }

// PendingHaltHeight compares the nodes' halt height with spec.upgrades. It is empty on a halted
// chain, where no roll is possible. The setting of a started upgrade leaves with that upgrade.
func PendingHaltHeight(n *v1alpha1.ValidatorNetwork, c *census.Census, wanted workload.Wanted) HaltHeightChange {
	h := HaltHeightChange{Height: NextHaltHeight(n, c.Height)}
	if c.Halted() {
		return h
	}
	wrong := func(height int64) bool {
		return height != h.Height && !slices.ContainsFunc(n.Status.Upgrades, func(u v1alpha1.UpgradeStatus) bool { return height > 0 && u.Height == height })
	}
	for _, o := range Covered(c, wanted) {
		unit := c.Units.Each[o]
		if unit.Image != "" && wrong(unit.HaltHeight) {
			h.Templates = append(h.Templates, o)
		}
		if unit.Pod != nil && wrong(workload.HaltHeight(workload.NodeContainer(unit.Pod))) {
			h.Pods = append(h.Pods, o)
		}
	}
	return h
}

// RefuseLate refuses a roll that the halt height could overtake. The nodes without the setting
// would then execute that block with the previous binary.
func (h HaltHeightChange) RefuseLate(n *v1alpha1.ValidatorNetwork, c *census.Census) error {
	if h.Height == 0 || len(h.Pods) == 0 || c.Interval <= 0 {
		return nil
	}
	each := RestartTime(n) + time.Duration(2*n.Spec.Safety.SignedBlocks)*c.Interval
	need := int64(time.Duration(len(h.Pods)) * each / c.Interval)
	if h.Height-c.Height >= need {
		return nil
	}
	return fault.New(fault.Refused, "halt height %d is too near: the chain is at height %d, and restarting %s with the setting takes up to %s", h.Height, c.Height, Count(len(h.Pods), "validator"), census.Blocks(int(need), c.Interval)).
		Hint("choose a later height; if spec.upgrades has an entry for this height, remove it first: kubectl -n %s edit vnet %s", n.Namespace, n.Name)
}
