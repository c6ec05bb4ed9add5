package plan

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// HaltUpgrade returns the entry of spec.upgrades for an upgrade at a halt height.
func HaltUpgrade(height int64, image string) v1alpha1.UpgradeSpec {
	return v1alpha1.UpgradeSpec{Name: fmt.Sprint("halt-height-", height), Image: image, HaltHeight: height}
}

// NextHaltHeight returns the lowest halt height at or above height among the upgrades in spec.upgrades that have
// not started; 0 if there is none.
func NextHaltHeight(n *v1alpha1.ValidatorNetwork, height int64) (next int64) {
	for _, entry := range rollout.FutureUpgrades(n) {
		if entry.HaltHeight >= max(1, height) && (next == 0 || entry.HaltHeight < next) {
			next = entry.HaltHeight
		}
	}
	return next
}

// HaltVariable returns the environment variable that sets the chain binary's halt height, if spec.chain.options
// specifies it.
func HaltVariable(n *v1alpha1.ValidatorNetwork) string {
	return strings.TrimSpace(n.Spec.Chain.Options[chain.HaltVariableOption])
}

// ReplacesHaltVariable reports whether the spec now specifies another variable than set, which Rollcall has
// written earlier.
func ReplacesHaltVariable(n *v1alpha1.ValidatorNetwork, set string) bool {
	return set != "" && HaltVariable(n) != "" && HaltVariable(n) != set
}

// HaltHeightChange is what a roll (a rolling restart) must do so that the nodes' halt height matches
// spec.upgrades.
type HaltHeightChange struct {
	Height int64 // 0 removes the setting
	// Abandoned is a halt height of spec.upgrades that is too near to be set on every node in time. The change
	// removes it, because the nodes without it would execute that block with the previous binary.
	Abandoned int64
	// Templates and Pods are the nodes whose pod template or pod has another halt height. Pods includes nodes that
	// ignore the setting.
	Templates, Pods roster.Ordinals
	// Variables has the environment variable to set for each of the Templates that does not use the rollcall-node
	// wrapper. The checks before the roll fill it in.
	Variables map[int]string
}

// Empty reports whether all nodes have the right halt height.
func (h HaltHeightChange) Empty() bool { return len(h.Templates)+len(h.Pods) == 0 }

// Removes reports whether nodes would stop at a height at which no upgrade takes place.
func (h HaltHeightChange) Removes() bool {
	return h.Height == 0 && !h.Empty() && !control.Disabled("halt-height-removal")
}

// Urgent reports whether the change must proceed even if another node's restart has stalled. That applies to a
// removal. It also applies if all validators have the halt height, but their sentries would pass it with the
// previous binary.
func (h HaltHeightChange) Urgent() bool {
	return h.Removes() ||
		h.Height > 0 && len(h.Pods) > 0 && roster.IsFollower(h.Pods[0])
}

// PendingHaltHeight returns the change that makes the nodes' halt height match spec.upgrades. On a halted chain,
// it only completes a removal. It ignores the halt height of a started upgrade, which that upgrade removes.
func PendingHaltHeight(n *v1alpha1.ValidatorNetwork, c *census.Census, wanted roster.Ordinals) HaltHeightChange {
	height := NextHaltHeight(n, c.Height)
	if stopped := stoppedAtAbandonedHeight(c); len(stopped) > 0 {
		return HaltHeightChange{Abandoned: haltHeightOf(*c.Get(stopped[0])), Pods: stopped}
	}
	if c.Halted() || c.Height == height { // a roll would only keep the lock from the upgrade
		return HaltHeightChange{Height: height}
	}
	set, removal := haltHeightChangeTo(n, c, wanted, height), haltHeightChangeTo(n, c, wanted, 0)
	if len(set.Pods) == 0 || height == 0 {
		return set
	}
	// Set the height only while there is time to restart every node, so that it can still be removed after a
	// failure. If it is too late both to finish and to undo the change, choose the option with fewer restarts.
	left, lacking, having := height-c.Height, len(set.Pods), len(removal.Pods.Without(set.Pods))
	// A follower (a node without a stake) that lacks the height is no reason to abandon the upgrade, unless the
	// quorum is connected only through it.
	if roster.IsFollower(set.Pods[0]) && len(Indispensable(c, set.Pods)) == 0 {
		if left < restartBlocks(n, c, 1) {
			return HaltHeightChange{Height: height}
		}
		return set
	}
	if left >= restartBlocks(n, c, lacking+having) || having >= lacking && left < restartBlocks(n, c, having) {
		return set
	}
	removal.Abandoned = height
	return removal
}

// restartBlocks is how many blocks a roll of some pods may take; 0 if the block interval is unknown.
func restartBlocks(n *v1alpha1.ValidatorNetwork, c *census.Census, pods int) int64 {
	if c.Interval <= 0 {
		return 0
	}
	each := RestartTime(n) + time.Duration(2*census.ProofBlocks(n))*c.Interval
	return int64(time.Duration(pods) * each / c.Interval)
}

func haltHeightChangeTo(n *v1alpha1.ValidatorNetwork, c *census.Census, wanted roster.Ordinals, height int64) HaltHeightChange {
	h := HaltHeightChange{Height: height}
	wrong := func(set int64) bool { return set != height && !startedAt(n, set) }
	for _, o := range HaltingNodes(n, c, wanted, height) {
		unit := c.Units.Each[o]
		otherVariable := unit.HaltHeight == height && ReplacesHaltVariable(n, unit.HaltVariable)
		if unit.Image != "" && (wrong(unit.HaltHeight) || otherVariable) {
			h.Templates = append(h.Templates, o)
		}
		// Skip a validator whose restart has stalled: it needs a user, and the removal from the others cannot
		// wait.
		if t := network.Transition(n, o); height == 0 && t != nil && t.Stalled != "" {
			continue
		}
		ignored := height > 0 && c.HaltIgnored[o] != ""
		if unit.Pod != nil && wrong(workload.HaltHeight(workload.NodeContainer(unit.Pod))) || ignored {
			h.Pods = append(h.Pods, o)
		}
	}
	// A failed follower is not restarted, but its template must lose a cancelled halt height, or no later restart
	// would help.
	for _, o := range c.Units.Order.Followers() {
		if height == 0 && wrong(c.Units.Each[o].HaltHeight) {
			h.Templates = h.Templates.And(roster.Ordinals{o})
		}
	}
	return h
}

// startedAt reports whether an upgrade has started at a halt height. The recorded height is one block higher if
// the nodes halted late.
func startedAt(n *v1alpha1.ValidatorNetwork, height int64) bool {
	return height > 0 && slices.ContainsFunc(n.Status.Upgrades, func(u v1alpha1.UpgradeStatus) bool {
		return u.Height == height || u.Height == height+1
	})
}

// RefuseLate returns the refusal of an abandoned halt height.
func (h HaltHeightChange) RefuseLate(n *v1alpha1.ValidatorNetwork, c *census.Census) error {
	if h.Abandoned == 0 {
		return nil
	}
	pods := len(c.Units.Pods())
	return fault.New(fault.Refused, "halt height %d is too near to restart %s with the setting, which takes up to %s",
		h.Abandoned, Count(pods, "node"), Count(int(restartBlocks(n, c, pods)), "block")).
		Hint("choose a later height; if spec.upgrades has an entry for this height, %s: %s",
			remedy.RemoveUpgrade.As("remove it first"), edit.Network(n))
}

// MissedHaltHeight returns an entry of spec.upgrades whose halt height the chain has passed without upgrading, or
// nil. If a later upgrade is recorded, or a pod has the entry's image, the upgrade took place and the result is
// nil.
func MissedHaltHeight(n *v1alpha1.ValidatorNetwork, c *census.Census) *v1alpha1.UpgradeSpec {
	var last v1alpha1.UpgradeSpec
	for _, entry := range rollout.FutureUpgrades(n) {
		if last.HaltHeight < entry.HaltHeight && entry.HaltHeight+1 < c.Height { // a node may halt one block late
			last = entry
		}
	}
	later := func(u v1alpha1.UpgradeStatus) bool { return u.Height >= last.HaltHeight }
	deployed := func(v census.Validator) bool { return workload.NodeContainer(v.Pod).Image == last.Image }
	if last.HaltHeight == 0 || slices.ContainsFunc(n.Status.Upgrades, later) || slices.ContainsFunc(c.Validators, deployed) {
		return nil
	}
	return &last
}
