package workload

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// FurtherNode is a chain node that shares the remote signer of a validator's own node.
type FurtherNode struct {
	Name    string
	Ordinal int         // of the validator
	Pod     *corev1.Pod // nil when there is none

	selector labels.Selector
}

// furtherNodes returns the entries with signsFor, without their pods. Their validators must be
// WatchOnly, because the proof of a restart takes a signature as evidence about one process.
func furtherNodes(o roster.Order) (all []FurtherNode, err error) {
	for _, n := range o.FurtherNodes() {
		selector, err := labels.Parse(n.Selector)
		_, listed := o.Ordinal(n.Name)
		ordinal, known := o.Ordinal(n.SignsFor)
		if err != nil || selector.Empty() || listed || !known || !o.WatchOnly(ordinal) {
			return nil, fault.New(fault.Config, "entry %s of spec.workload.nodes cannot sign for %s", n.Name, n.SignsFor).
				Hint("give both entries a valid selector, and list only %s in spec.workload.names; or remove entry %s", n.SignsFor, n.Name)
		}
		all = append(all, FurtherNode{Name: n.Name, Ordinal: ordinal, selector: selector})
	}
	return all, nil
}

// seeFurther records the pod of a further node. A terminating pod counts only until it has a successor.
func (u *Units) seeFurther(p *corev1.Pod) {
	for i, n := range u.Further {
		if !Finished(p) && n.selector.Matches(labels.Set(p.Labels)) && (n.Pod == nil || n.Pod.DeletionTimestamp != nil) {
			u.Further[i].Pod = p
		}
	}
}
