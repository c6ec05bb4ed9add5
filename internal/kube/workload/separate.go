package workload

import (
	"fmt"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file lists the nodes that do not run in the StatefulSet shared by all validators. Such a node has a StatefulSet
// of its own, shares one with some other nodes, or runs in another kind of workload (see selection).

// addSeparate adds the units of such nodes. sets are the namespace's StatefulSets by name.
func (u *Units) addSeparate(sets map[string]*appsv1.StatefulSet, selected *selection, pods podList, ordinals roster.Ordinals) error {
	if err := u.Order.CheckFurther(); err != nil {
		return err
	}
	nodes := map[types.UID]roster.Ordinals{} // by StatefulSet
	for _, o := range ordinals {
		switch name := u.Order.StatefulSet(o); {
		case name == "":
		case sets[name] == nil:
			u.Each[o] = Unit{Lacks: "StatefulSet " + name + " does not exist and must be installed"}
		default:
			s := sets[name]
			u.Each[o], nodes[s.UID] = separateUnit(u.Order, s, o), append(nodes[s.UID], o)
		}
	}
	for _, uid := range slices.Sorted(maps.Keys(nodes)) {
		if err := checkReplicas(u.Order, sets[u.Order.StatefulSet(nodes[uid][0])], nodes[uid]); err != nil {
			return err
		}
	}
	err := pods(func(p *corev1.Pod) {
		selected.observe(p)
		if owner := metav1.GetControllerOf(p); owner != nil {
			for _, o := range nodes[owner.UID] {
				if len(nodes[owner.UID]) == 1 && !roster.IsFollower(o) || p.Name == u.Order.Pod(o) {
					u.setPod(o, p)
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
	unit := unitOf(order, s, max(0, int(order.Node(ordinal).Replica)-firstOrdinal(s)))
	if !unit.Asked {
		unit.Lacks = fmt.Sprintf("StatefulSet %s is scaled to %d", s.Name, Replicas(s))
	}
	return unit
}

// checkReplicas refuses a StatefulSet with a validator's node, unless each of its pods is one of the described
// nodes: another pod could have the same consensus key.
func checkReplicas(order roster.Order, s *appsv1.StatefulSet, nodes roster.Ordinals) error {
	described := map[string]int{} // by pod
	for _, o := range nodes {
		if other, taken := described[order.Pod(o)]; taken {
			return fault.New(fault.Config, "StatefulSet %s is described as both %s and %s", s.Name, order.Title(other), order.Title(o)).
				Hint("in spec.workload.nodes, give each node its own StatefulSet or its own replica")
		}
		described[order.Pod(o)] = o
	}
	first := nodes[0] // followers come last
	switch alone := len(nodes) == 1; {
	case roster.IsFollower(first), alone && Replicas(s) <= 1 && order.Node(first).Replica == 0:
		return nil
	case alone && Replicas(s) > 1 && !order.SharesSigner(first):
		return fault.New(fault.Refused, "StatefulSet %s/%s has %d replicas: two processes with the same consensus key would double-sign", s.Namespace, s.Name, Replicas(s)).
			Hint("run: %s; only if each pod has its own key, or one remote signer serves all pods, describe each in spec.workload.nodes instead",
				edit.With("StatefulSet", s, "scale statefulset %s --replicas=1", s.Name))
	}
	for replica := firstOrdinal(s); replica < firstOrdinal(s)+Replicas(s); replica++ {
		pod := roster.PodName(s.Name, replica)
		if _, ok := described[pod]; ok {
			continue
		}
		err := fault.New(fault.Config, "the network does not describe pod %s, so a roll or an upgrade would omit it", pod)
		if order.SharesSigner(first) {
			return err.Hint("add {name: %s, statefulSet: %s, replica: %d, signsFor: %s, rpc: URL} to spec.workload.nodes, or scale the StatefulSet down", pod, s.Name, replica, order.Name(order.ValidatorOf(first)))
		}
		return err.Hint("add %s to spec.workload.names and {name: %s, statefulSet: %s, replica: %d} to spec.workload.nodes, or scale the StatefulSet down", pod, pod, s.Name, replica)
	}
	return nil
}

// Shared reports whether a node's StatefulSet also runs other pods. For a follower, the network need not describe those
// pods.
func (u *Units) Shared(ordinal int) bool {
	return u.Set != nil && !roster.IsFurther(ordinal) || u.Each[ordinal].Replicas > 1 || u.Order.SharesSet(ordinal)
}

// SameSet reports whether two nodes have one pod template.
func (u *Units) SameSet(a, b int) bool {
	if a == b || !u.Order.Named() && !roster.IsFurther(a) && !roster.IsFurther(b) {
		return a == b || u.Set != nil
	}
	return u.Shared(a) && u.Order.Workload(a) == u.Order.Workload(b)
}

// AmongValidators reports whether a node follows every change of the template even without a stake, because
// its StatefulSet also runs another validator.
func (u *Units) AmongValidators(ordinal int) bool {
	return u.Set != nil || u.Shared(ordinal) &&
		slices.ContainsFunc(u.Asked(), func(o int) bool { return o != u.Order.ValidatorOf(ordinal) && u.SameSet(ordinal, o) })
}

// AskedNodes returns all nodes that should have a pod, including followers and the additional nodes of validators. It
// omits nodes whose cluster could not be read.
func (u *Units) AskedNodes() roster.Ordinals {
	return slices.DeleteFunc(append(u.Asked(), u.Order.Further()...), func(o int) bool {
		return !u.Each[o].Asked || u.Each[o].Unknown != nil
	})
}

// NodesOf returns the given validators, and those of their additional nodes that should have a pod.
func (u *Units) NodesOf(validators roster.Ordinals) roster.Ordinals {
	return u.Order.NodesOf(validators).Without(slices.DeleteFunc(u.Order.Further(), func(o int) bool { return u.Each[o].Asked }))
}

// Unpins reports whether giving a node this revision would suspend its StatefulSet's Pin while another pod depends on
// it. If that pod were recreated meanwhile, it would get a revision that it must not run again.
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
