package upgrade

import (
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// If a network spans several Kubernetes clusters, an upgrade continues in the clusters that respond. The chain nodes in
// the unreachable clusters are recorded as "deferred" in the status. Once such a cluster responds again, the upgrade
// records which of its StatefulSet revisions have the previous binary.

// splitDeferredNodes divides the deferred nodes of an upgrade into two groups. reachableAgain are the nodes whose
// cluster responds again. stillUnreachable are the nodes that should have a pod, and whose cluster does not respond.
func splitDeferredNodes(record v1alpha1.UpgradeStatus, states *workload.NodeStates) (reachableAgain, stillUnreachable roster.Ordinals) {
	for _, name := range record.Deferred {
		switch o, exists := states.Layout.Ordinal(name); {
		case !exists:
		case states.ByOrdinal[o].ClusterErr == nil:
			reachableAgain = append(reachableAgain, o)
		case states.ByOrdinal[o].ExpectsPod:
			stillUnreachable = append(stillUnreachable, o)
		}
	}
	return reachableAgain.Union(nil), stillUnreachable.Union(nil) // Union sorts the ordinals
}

// unreachableNodes returns the named nodes whose cluster is unreachable, whether or not they are desired validators. It
// omits the nodes without a pod template, which Rollcall cannot upgrade.
func unreachableNodes(states *workload.NodeStates) roster.Ordinals {
	return slices.DeleteFunc(states.Layout.NamedNodes(), func(o int) bool { return states.ByOrdinal[o].ClusterErr == nil || states.Layout.LacksPodTemplate(o) })
}

// recordNewlySeenNodes records the pre-upgrade revisions of the nodes that the upgrade sees for the first time. These
// are all reachable nodes at the start, and later the deferred nodes whose cluster responds again.
func (run *upgradeRun) recordNewlySeenNodes(next nextAction) {
	states := next.nodeStates
	if !run.started {
		run.recordPreviousRevisions(next, run.targetNodes)
		run.record.Deferred = append(run.record.Deferred, states.Layout.Names(unreachableNodes(states))...)
		return
	}
	reachableAgain, _ := splitDeferredNodes(run.record, states)
	run.recordPreviousRevisions(next, reachableAgain)
	run.record.Deferred = slices.DeleteFunc(run.record.Deferred, func(name string) bool {
		return slices.Contains(states.Layout.Names(reachableAgain), name)
	})
}

// describeDeferred returns the message for nodes whose cluster is unreachable.
func describeDeferred(states *workload.NodeStates, nodes roster.Ordinals) string {
	return fmt.Sprintf("%s cannot be upgraded while %s", fault.JoinNames(states.Layout.Names(nodes)), states.ByOrdinal[nodes[0]].NoPodReason)
}
