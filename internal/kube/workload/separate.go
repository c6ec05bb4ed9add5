package workload

import (
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file lists the nodes that run outside of a StatefulSet of all validators. Such a node has a
// StatefulSet of its own, shares one with other nodes of its validator, or is found by a selector.

// addSeparate adds the units of such nodes. sets are the namespace's StatefulSets by name.
func (u *Units) addSeparate(sets map[string]*appsv1.StatefulSet, pods podList, ordinals roster.Ordinals) error {
	if err := u.Order.CheckFurther(); err != nil {
		return err
	}
	nodes := map[types.UID]roster.Ordinals{} // by StatefulSet
	var watched []int
	for _, o := range ordinals {
		switch name := u.Order.StatefulSet(o); {
		case name == "":
			watched = append(watched, o)
		case sets[name] == nil:
			u.Each[o] = Unit{Lacks: "StatefulSet " + name + " does not exist and must be installed"}
		default:
			s := sets[name]
			if err := checkReplicas(u.Order, s, o, nodes[s.UID]); err != nil {
				return err
			}
			u.Each[o], nodes[s.UID] = separateUnit(u.Order, s, o), append(nodes[s.UID], o)
		}
	}
	selected, err := newSelection(u.Order, watched)
	if err != nil {
		return err
	}
	err = pods(func(p *corev1.Pod) {
		selected.see(p)
		if owner := metav1.GetControllerOf(p); owner != nil {
			for _, o := range nodes[owner.UID] {
				if len(nodes[owner.UID]) == 1 || p.Name == u.Order.Pod(o) {
					u.has(o, p)
				}
			}
		}
	})
	if err != nil {
		return unreadableError{err}
	}
	return selected.addTo(u)
}

func separateUnit(order roster.Order, s *appsv1.StatefulSet, ordinal int) Unit {
	unit := unitOf(order, s, int(order.Node(ordinal).Replica))
	if !unit.Asked {
		unit.Lacks = fmt.Sprintf("StatefulSet %s is scaled to %d", s.Name, Replicas(s))
	}
	return unit
}

// checkReplicas refuses a node's StatefulSet unless each of its pods is one described node of that
// node's validator. earlier are the other nodes that were found in the StatefulSet so far.
func checkReplicas(order roster.Order, s *appsv1.StatefulSet, ordinal int, earlier roster.Ordinals) error {
	siblings := order.Siblings(ordinal)
	for _, other := range earlier {
		if !siblings.Has(other) || order.Pod(other) == order.Pod(ordinal) {
			return fault.New(fault.Config, "StatefulSet %s is described as both %s and %s", s.Name, order.Title(other), order.Title(ordinal)).
				Hint("in spec.workload.nodes, give each validator its own StatefulSet, and each of its nodes there its own replica")
		}
	}
	if len(siblings) == 0 && Replicas(s) > 1 {
		return fault.New(fault.Refused, "StatefulSet %s/%s has %d replicas: two processes with the same consensus key would double-sign", s.Namespace, s.Name, Replicas(s)).
			Hint("run: %s; only if one remote signer serves all pods, describe each with signsFor in spec.workload.nodes instead",
				edit.With("StatefulSet", s, "scale statefulset %s --replicas=1", s.Name))
	}
	for replica := range Replicas(s) {
		pod := roster.PodName(s.Name, replica)
		if pod != order.Pod(ordinal) && !slices.ContainsFunc(siblings, func(o int) bool { return order.Pod(o) == pod }) {
			return fault.New(fault.Config, "the network does not describe pod %s, so a roll or an upgrade would omit it", pod).
				Hint("add {name: %s, statefulSet: %s, replica: %d, signsFor: %s, rpc: URL} to spec.workload.nodes, or scale the StatefulSet down", pod, s.Name, replica, order.Name(order.ValidatorOf(ordinal)))
		}
	}
	return nil
}

// Shared reports whether a node's StatefulSet also runs other nodes, which have the same pod template.
func (u *Units) Shared(ordinal int) bool {
	return u.Set != nil && !roster.IsFurther(ordinal) || slices.ContainsFunc(u.Order.Siblings(ordinal), func(o int) bool { return u.SameSet(o, ordinal) })
}

// SameSet reports whether two nodes run in one StatefulSet.
func (u *Units) SameSet(a, b int) bool {
	if !roster.IsFurther(a) && !roster.IsFurther(b) {
		return a == b || u.Set != nil
	}
	return u.Order.StatefulSet(a) == u.Order.StatefulSet(b) && !u.Order.WatchOnly(a)
}

// AskedNodes is Asked with the further nodes, and without the nodes whose workloads are unknown.
func (u *Units) AskedNodes() roster.Ordinals {
	return slices.DeleteFunc(append(u.Asked(), u.Order.Further()...), func(o int) bool { return !u.Each[o].Asked || u.Each[o].Unknown != nil })
}

// NodesOf returns some validators, and those of their further nodes whose pods are asked for.
func (u *Units) NodesOf(validators roster.Ordinals) roster.Ordinals {
	return u.Order.NodesOf(validators).Without(slices.DeleteFunc(u.Order.Further(), func(o int) bool { return u.Each[o].Asked }))
}

// Unpins reports whether a node gets a revision only if its StatefulSet meanwhile gives that revision
// to every lost pod, although another pod has left it for good.
func (u *Units) Unpins(ordinal int, revision string) bool {
	if unit := u.Each[ordinal]; unit.Override != OverridePinned || revision == unit.Template || revision != unit.Current {
		return false
	}
	for o, other := range u.Each {
		if o != ordinal && other.Asked && other.Revision != revision && u.SameSet(o, ordinal) {
			return true
		}
	}
	return false
}
