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

// splitDeferredNodes sorts the deferred nodes of an upgrade. reachableAgain are the nodes whose cluster responds again.
// stillUnreachable are the nodes that should have a pod, and whose cluster does not respond.
func deferred(record v1alpha1.UpgradeStatus, units *workload.Units) (reachableAgain, stillUnreachable roster.Ordinals) {
	for _, name := range record.Deferred {
		switch o, exists := units.Order.Ordinal(name); {
		case !exists:
		case units.Each[o].Unknown == nil:
			reachableAgain = append(reachableAgain, o)
		case units.Each[o].Asked:
			stillUnreachable = append(stillUnreachable, o)
		}
	}
	return reachableAgain.And(nil), stillUnreachable.And(nil) // And sorts the ordinals
}

// unreachableNodes returns all nodes whose cluster is unreachable, including those that are not validators of the network.
func unreachableNodes(units *workload.Units) roster.Ordinals {
	return slices.DeleteFunc(units.Order.Separate(), func(o int) bool { return units.Each[o].Unknown == nil || units.Order.Uneditable(o) })
}

// recordNewlySeenNodes records the pre-upgrade revisions of the nodes that the upgrade sees for the first time. These
// are all reachable nodes at the start, and later the deferred nodes whose cluster responds again.
func (run *deployment) noteSeen(next action) {
	units := next.units
	if !run.started {
		run.notePrevious(next, run.scope)
		run.record.Deferred = append(run.record.Deferred, units.Order.Names(unreachableNodes(units))...)
		return
	}
	reachableAgain, _ := deferred(run.record, units)
	run.notePrevious(next, reachableAgain)
	run.record.Deferred = slices.DeleteFunc(run.record.Deferred, func(name string) bool {
		return slices.Contains(units.Order.Names(reachableAgain), name)
	})
}

// describeDeferred returns the message for nodes whose cluster is unreachable.
func describeDeferred(units *workload.Units, nodes roster.Ordinals) string {
	return fmt.Sprintf("%s cannot be upgraded while %s", fault.Names(units.Order.Names(nodes)), units.Each[nodes[0]].Lacks)
}
