package plan

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// stoppedAtAbandonedHeight returns the nodes that stopped at a cancelled halt height before the setting could be
// removed from their pods. It returns them only if the chain is halted, and only their current binary can resume
// it. With external validators it returns none, because a user must decide.
func stoppedAtAbandonedHeight(c *census.Census) (stopped roster.Ordinals) {
	if !c.Halted() || len(c.External()) > 0 || control.Disabled("late-halt-height-removal") {
		return nil
	}
	passed, lost, images := false, map[string]int64{}, map[string]bool{}
	for _, v := range c.Nodes() {
		unit, height := c.Units.Each[v.Ordinal], haltHeightOf(v)
		switch {
		case v.Pod == nil:
			continue
		case FailsOtherwise(v.Pod):
			lost[v.Identity.Address] = v.Power()
		case height == 0 && v.Member != nil &&
			v.Node != nil && v.Node.Height == c.Height:
			passed, lost[v.Identity.Address] = true, v.Power()
		case height > 0 && height <= c.Height && unit.HaltHeight == 0:
			stopped = stopped.And(roster.Ordinals{v.Ordinal})
		}
		images[unit.Image], images[workload.NodeContainer(v.Pod).Image] = true, true
	}
	upgradable := quorum.Power{Total: c.Power.Total, Live: c.Power.Total}
	for _, power := range lost {
		upgradable.Live -= power
	}
	if !passed || upgradable.OK() || len(images) > 1 { // a second image may be the new binary
		return nil
	}
	return stopped
}

func haltHeightOf(v census.Validator) int64 {
	return workload.HaltHeight(workload.NodeContainer(v.Pod))
}

// FailsOtherwise reports whether a pod's node keeps exiting with another message than that of a halt height.
func FailsOtherwise(pod *corev1.Pod) bool {
	exit := workload.LastExit(pod)
	return exit != nil && exit.Message != "" && workload.CrashLooping(pod) &&
		nodelog.Last(exit.Message, nodelog.HaltReached).Kind == nodelog.None
}
