package plan

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// A halt height makes the nodes stop at a given block, for an upgrade without a governance vote. Setting or removing it
// needs a restart of every node. This file decides which nodes must restart so that their halt height matches
// spec.upgrades, and whether enough blocks are left for that.

// HaltHeightUpgradeSpec returns the entry of spec.upgrades for an upgrade at a halt height.
func HaltHeightUpgradeSpec(height int64, image string) v1alpha1.UpgradeSpec {
	return v1alpha1.UpgradeSpec{Name: fmt.Sprint("halt-height-", height), Image: image, HaltHeight: height}
}

// NextHaltHeight returns the lowest halt height at or above height among the upgrades in spec.upgrades that have
// not started; 0 if there is none.
func NextHaltHeight(vnet *v1alpha1.ValidatorNetwork, height int64) (next int64) {
	for _, entry := range rollout.FutureUpgrades(vnet) {
		if entry.HaltHeight >= max(1, height) && (next == 0 || entry.HaltHeight < next) {
			next = entry.HaltHeight
		}
	}
	return next
}

// HaltVariable returns the environment variable that sets the chain binary's halt height, if spec.chain.options
// specifies it.
func HaltVariable(vnet *v1alpha1.ValidatorNetwork) string {
	return strings.TrimSpace(vnet.Spec.Chain.Options[chain.HaltVariableOption])
}

// ReplacesHaltVariable reports whether the spec now names a different environment variable for the halt height.
// previous is the variable that Rollcall has set earlier, or empty.
func ReplacesHaltVariable(vnet *v1alpha1.ValidatorNetwork, previous string) bool {
	return previous != "" && HaltVariable(vnet) != "" && HaltVariable(vnet) != previous
}

// HaltHeightChange is what a roll (a rolling restart) must do so that the nodes' halt height matches
// spec.upgrades.
type HaltHeightChange struct {
	Height int64 // 0 removes the setting
	// AbandonedHeight is a halt height that is given up because too few blocks are left to set it on every node;
	// normally 0. If only some nodes had that height, they would halt, while the others executed the block with the
	// previous binary. So the change removes the height from all nodes.
	AbandonedHeight int64
	// TemplatesToEdit are the nodes whose pod template has a halt height other than Height. PodsToRestart are the nodes
	// whose pod has such a height, or has the right height but ignores it.
	TemplatesToEdit, PodsToRestart roster.Ordinals
	// Variables has, by ordinal, the environment variable to set in each of TemplatesToEdit that does not use the
	// rollcall-node wrapper. The checks before the rolling restart fill it in.
	Variables map[int]string
}

// Empty reports whether all nodes have the right halt height.
func (h HaltHeightChange) Empty() bool { return len(h.TemplatesToEdit)+len(h.PodsToRestart) == 0 }

// IsRemoval reports whether the change removes a halt height. Without the removal, nodes would stop at a height at
// which no upgrade takes place.
func (h HaltHeightChange) IsRemoval() bool {
	return h.Height == 0 && !h.Empty() && !guardswitch.DisabledByTest("halt-height-removal")
}

// IsUrgent reports whether the change must proceed even if another node's restart has failed and waits for a user. Two
// changes are urgent:
//   - The removal of a halt height.
//   - A halt height that only followers (nodes without a stake, such as sentries) still lack. The validators will halt
//     and upgrade, while those followers would continue past the height with the previous binary.
//
// Followers come last in PodsToRestart, so if the first entry is a follower, all entries are.
func (h HaltHeightChange) IsUrgent() bool {
	return h.IsRemoval() ||
		h.Height > 0 && len(h.PodsToRestart) > 0 && roster.IsFollower(h.PodsToRestart[0])
}

// PendingHaltHeight returns the change that makes the nodes' halt height match spec.upgrades. On a halted chain,
// it only completes a removal. It ignores the halt height of a started upgrade, which that upgrade removes.
func PendingHaltHeight(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, desired roster.Ordinals) HaltHeightChange {
	height := NextHaltHeight(vnet, observed.Height)
	if stopped := stoppedAtAbandonedHeight(observed); len(stopped) > 0 {
		return HaltHeightChange{AbandonedHeight: haltHeightOf(*observed.Get(stopped[0])), PodsToRestart: stopped}
	}
	// Restart nothing once the chain has stopped. A rolling restart would only hold the network's lock, which the upgrade needs.
	if observed.IsHalted() || observed.Height == height {
		return HaltHeightChange{Height: height}
	}
	setting, removal := haltHeightChangeTo(vnet, observed, desired, height), haltHeightChangeTo(vnet, observed, desired, 0)
	if len(setting.PodsToRestart) == 0 || height == 0 {
		return setting
	}
	// Normally, continue to set the height only while there is time to restart every node. If a restart fails, there is
	// then still time to remove the height again. With less time, give the height up, and remove it.
	//
	// There is one exception. Suppose that three of four pods already have the height, and there is no time left for
	// the three restarts that would remove it. Setting it on the last pod needs no more restarts than the removal, so
	// continue.
	blocksLeft := height - observed.Height
	podsWithoutHeight, podsWithHeight := len(setting.PodsToRestart), len(removal.PodsToRestart.Without(setting.PodsToRestart))
	// A follower (a node without a stake) that lacks the height is no reason to abandon the upgrade, unless the
	// quorum is connected only through it.
	if roster.IsFollower(setting.PodsToRestart[0]) && len(NeededForQuorum(observed, setting.PodsToRestart)) == 0 {
		if blocksLeft < restartBlocks(vnet, observed, 1) {
			return HaltHeightChange{Height: height}
		}
		return setting
	}
	if blocksLeft >= restartBlocks(vnet, observed, podsWithoutHeight+podsWithHeight) ||
		podsWithHeight >= podsWithoutHeight && blocksLeft < restartBlocks(vnet, observed, podsWithHeight) {
		return setting
	}
	removal.AbandonedHeight = height
	return removal
}

// restartBlocks is how many blocks a roll of some pods may take; 0 if the block interval is unknown.
func restartBlocks(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, pods int) int64 {
	if observed.BlockInterval <= 0 {
		return 0
	}
	perPod := RestartTime(vnet) + time.Duration(2*census.RequiredSignedBlocks(vnet))*observed.BlockInterval
	return int64(time.Duration(pods) * perPod / observed.BlockInterval)
}

// haltHeightChangeTo returns the change that gives all nodes a halt height, or removes it if height is 0.
func haltHeightChangeTo(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, desired roster.Ordinals, height int64) HaltHeightChange {
	change := HaltHeightChange{Height: height}
	needsChange := func(current int64) bool { return current != height && !upgradeStartedAt(vnet, current) }
	for _, ordinal := range NodesForHaltHeight(vnet, observed, desired, height) {
		state := observed.NodeStates.ByOrdinal[ordinal]
		otherVariable := state.HaltHeight == height && ReplacesHaltVariable(vnet, state.HaltVariable)
		if state.TemplateImage != "" && (needsChange(state.HaltHeight) || otherVariable) {
			change.TemplatesToEdit = append(change.TemplatesToEdit, ordinal)
		}
		// When the height is removed, skip a validator whose earlier restart has failed and waits for a user. The
		// removal from the other nodes cannot wait for that user.
		if pending := network.TransitionOf(vnet, ordinal); height == 0 && pending != nil && pending.Stalled != "" {
			continue
		}
		ignored := height > 0 && observed.IgnoredHaltHeights[ordinal] != ""
		if state.Pod != nil && needsChange(workload.HaltHeight(workload.NodeContainer(state.Pod))) || ignored {
			change.PodsToRestart = append(change.PodsToRestart, ordinal)
		}
	}
	// The loop above omits failed followers, because they are not restarted. But a canceled halt height must still be
	// removed from their pod templates. If it stayed there, every later pod of such a follower would stop at that
	// height.
	for _, ordinal := range observed.NodeStates.Layout.Followers() {
		if height == 0 && needsChange(observed.NodeStates.ByOrdinal[ordinal].HaltHeight) {
			change.TemplatesToEdit = change.TemplatesToEdit.Union(roster.Ordinals{ordinal})
		}
	}
	return change
}

// upgradeStartedAt reports whether an upgrade has started at a halt height. The recorded height is one block higher if
// the nodes halted late.
func upgradeStartedAt(vnet *v1alpha1.ValidatorNetwork, height int64) bool {
	return height > 0 && slices.ContainsFunc(vnet.Status.Upgrades, func(u v1alpha1.UpgradeStatus) bool {
		return u.Height == height || u.Height == height+1
	})
}

// CheckNotTooLate returns an error if too few blocks are left to set the halt height on every node.
func (h HaltHeightChange) CheckNotTooLate(vnet *v1alpha1.ValidatorNetwork, observed *census.Census) error {
	if h.AbandonedHeight == 0 {
		return nil
	}
	pods := len(observed.NodeStates.Pods())
	return fault.New(fault.Refused, "halt height %d is too near to restart %s with the setting, which takes up to %s",
		h.AbandonedHeight, CountNoun(pods, "node"), CountNoun(int(restartBlocks(vnet, observed, pods)), "block")).
		WithAdvice("choose a later height; if spec.upgrades has an entry for this height, %s: %s",
			remedy.RemoveUpgrade.WithText("remove it first"), edit.Network(vnet))
}

// MissedHaltHeight returns an entry of spec.upgrades whose halt height the chain has passed without upgrading, or
// nil. If a later upgrade is recorded, or a validator signs with the entry's image, the upgrade took place and the
// result is nil. A pod that only has the image proves nothing: it may have got the image early, and diverged at the height.
func MissedHaltHeight(vnet *v1alpha1.ValidatorNetwork, observed *census.Census) *v1alpha1.UpgradeSpec {
	var missed v1alpha1.UpgradeSpec
	for _, entry := range rollout.FutureUpgrades(vnet) {
		if missed.HaltHeight < entry.HaltHeight && entry.HaltHeight+1 < observed.Height { // a node may halt one block late
			missed = entry
		}
	}
	isLaterUpgrade := func(u v1alpha1.UpgradeStatus) bool { return u.Height >= missed.HaltHeight }
	signsWithImage := func(validator census.Validator) bool {
		return workload.NodeContainer(validator.Pod).Image == missed.Image && observed.CountsAsLive(validator.Identity.Address)
	}
	if missed.HaltHeight == 0 || slices.ContainsFunc(vnet.Status.Upgrades, isLaterUpgrade) || slices.ContainsFunc(observed.Validators, signsWithImage) {
		return nil
	}
	return &missed
}
