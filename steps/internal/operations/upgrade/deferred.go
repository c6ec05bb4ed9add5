package upgrade

import (
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// If a network spans several Kubernetes clusters, an upgrade continues in those that respond. It records the nodes
// of the other clusters as deferred. Once their cluster responds again, it records which of their StatefulSet
// revisions have the previous binary.

// deferred splits the deferred nodes of an upgrade. returned are those whose cluster responds again. unknown are
// those that should run, and whose cluster is still unreachable.
func deferred(record v1alpha1.UpgradeStatus, u *workload.Units) (returned, unknown roster.Ordinals) {
	for _, name := range record.Deferred {
		switch o, exists := u.Order.Ordinal(name); {
		case !exists:
		case u.Each[o].Unknown == nil:
			returned = append(returned, o)
		case u.Each[o].Asked:
			unknown = append(unknown, o)
		}
	}
	return returned.And(nil), unknown.And(nil)
}

// unreachableNodes returns all nodes whose cluster is unreachable, including those that are not validators of the network.
func unreachableNodes(u *workload.Units) roster.Ordinals {
	return slices.DeleteFunc(u.Order.Separate(), func(o int) bool { return u.Each[o].Unknown == nil || u.Order.Uneditable(o) })
}

// noteSeen records the previous revisions of the nodes that the upgrade sees for the first time.
func (d *deployment) noteSeen(next action) {
	u := next.units
	if !d.started {
		d.notePrevious(next, d.scope)
		d.record.Deferred = append(d.record.Deferred, u.Order.Names(unreachableNodes(u))...)
		return
	}
	returned, _ := deferred(d.record, u)
	d.notePrevious(next, returned)
	d.record.Deferred = slices.DeleteFunc(d.record.Deferred, func(name string) bool { return slices.Contains(u.Order.Names(returned), name) })
}

// describeDeferred returns the message for nodes whose cluster is unreachable.
func describeDeferred(u *workload.Units, nodes roster.Ordinals) string {
	return fmt.Sprintf("%s cannot be upgraded while %s", fault.Names(u.Order.Names(nodes)), u.Each[nodes[0]].Lacks)
}
