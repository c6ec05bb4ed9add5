package plan

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// A halt height makes the nodes stop at a given block for an upgrade. If the upgrade is canceled, Rollcall removes that
// setting by restarting the nodes one at a time. This file handles the case in which the chain reaches the height
// before all nodes were restarted.

// stoppedAtAbandonedHeight returns the nodes that have stopped at a canceled halt height, and must be restarted with
// their current binary.
//
// It returns nodes only if all of the following hold:
//   - The chain is halted.
//   - A validator has already executed the block at the halt height with the current binary.
//   - The validators that could still upgrade have no quorum, so the upgrade can no longer take place.
//   - All pods and pod templates have the same image.
//   - This ValidatorNetwork manages all validators of the chain. With other validators, a user must decide.
func stoppedAtAbandonedHeight(observed *census.Census) (stopped roster.Ordinals) {
	if !observed.IsHalted() || len(observed.ExternalValidators()) > 0 || guardswitch.DisabledByTest("late-halt-height-removal") {
		return nil
	}
	anyPassedHeight := false
	cannotUpgrade := map[string]int64{} // voting power, by validator address
	images := map[string]bool{}
	for _, node := range observed.AllNodes() {
		state, height := observed.NodeStates.ByOrdinal[node.Ordinal], haltHeightOf(node)
		switch {
		case node.Pod == nil:
			continue
		case CrashesWithoutHaltMessage(node.Pod):
			cannotUpgrade[node.Identity.Address] = node.Power()
		// This validator has no halt height, and has executed the chain's last block with the current binary.
		case height == 0 && node.SetEntry != nil &&
			node.Node != nil && node.Node.Height == observed.Height:
			anyPassedHeight, cannotUpgrade[node.Identity.Address] = true, node.Power()
		// This pod has reached its halt height, but the setting was already removed from its pod template.
		case height > 0 && height <= observed.Height && state.HaltHeight == 0:
			stopped = stopped.Union(roster.Ordinals{node.Ordinal})
		}
		images[state.TemplateImage], images[workload.NodeContainer(node.Pod).Image] = true, true
	}
	upgradable := quorum.Power{Total: observed.Power.Total, Live: observed.Power.Total}
	for _, power := range cannotUpgrade {
		upgradable.Live -= power
	}
	if !anyPassedHeight || upgradable.HasQuorum() || len(images) > 1 { // a second image may be the new binary
		return nil
	}
	return stopped
}

func haltHeightOf(validator census.Validator) int64 {
	return workload.HaltHeight(workload.NodeContainer(validator.Pod))
}

// CrashesWithoutHaltMessage reports whether a pod's chain node is crash-looping, and its exit message is not the
// message for a reached halt height.
func CrashesWithoutHaltMessage(pod *corev1.Pod) bool {
	exit := workload.LastExit(pod)
	return exit != nil && exit.Message != "" && workload.IsCrashLooping(pod) &&
		nodelog.LastMessage(exit.Message, nodelog.HaltReached).Kind == nodelog.Unrecognized
}
