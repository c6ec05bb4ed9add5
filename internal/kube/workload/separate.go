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

// This file lists the chain nodes that do not run in the StatefulSet shared by all validators. Such a node has a
// StatefulSet of its own, shares a StatefulSet with some other nodes, or runs in another kind of workload.
//
// A follower is a non-validator node, such as a sentry. A validator has additional nodes if several nodes share its
// remote signer.

// addSeparate adds the states of the nodes with the given ordinals. sets are the namespace's StatefulSets by name.
func (u *Units) addSeparate(sets map[string]*appsv1.StatefulSet, selected *selection, pods podList, ordinals roster.Ordinals) error {
	if err := u.Order.CheckFurther(); err != nil {
		return err
	}
	nodes := map[types.UID]roster.Ordinals{} // by StatefulSet
	for _, ordinal := range ordinals {
		switch name := u.Order.StatefulSet(ordinal); {
		case name == "":
		case sets[name] == nil:
			u.Each[ordinal] = Unit{Lacks: "StatefulSet " + name + " does not exist and must be installed"}
		default:
			s := sets[name]
			u.Each[ordinal], nodes[s.UID] = separateUnit(u.Order, s, ordinal), append(nodes[s.UID], ordinal)
		}
	}
	for _, uid := range slices.Sorted(maps.Keys(nodes)) {
		if err := checkReplicas(u.Order, sets[u.Order.StatefulSet(nodes[uid][0])], nodes[uid]); err != nil {
			return err
		}
	}
	err := pods(func(pod *corev1.Pod) {
		selected.observe(pod)
		if owner := metav1.GetControllerOf(pod); owner != nil {
			for _, ordinal := range nodes[owner.UID] {
				if len(nodes[owner.UID]) == 1 && !roster.IsFollower(ordinal) || pod.Name == u.Order.Pod(ordinal) {
					u.setPod(ordinal, pod)
				}
			}
		}
	})
	if err != nil {
		return unreadableError{err}
	}
	return selected.addTo(u)
}

func separateUnit(order roster.Order, set *appsv1.StatefulSet, ordinal int) Unit {
	state := unitOf(order, set, max(0, int(order.Node(ordinal).Replica)-firstOrdinal(set)))
	if !state.Asked {
		state.Lacks = fmt.Sprintf("StatefulSet %s is scaled to %d", set.Name, Replicas(set))
	}
	return state
}

// checkReplicas returns an error if a StatefulSet that runs a validator has a pod that the network does not describe.
// That pod could have the same consensus key.
func checkReplicas(order roster.Order, set *appsv1.StatefulSet, nodes roster.Ordinals) error {
	described := map[string]int{} // by pod
	for _, ordinal := range nodes {
		if other, taken := described[order.Pod(ordinal)]; taken {
			return fault.New(fault.Config, "StatefulSet %s is described as both %s and %s", set.Name, order.Title(other), order.Title(ordinal)).
				Hint("in spec.workload.nodes, give each node its own StatefulSet or its own replica")
		}
		described[order.Pod(ordinal)] = ordinal
	}
	first := nodes[0] // followers are sorted last, so if this node is a follower, all of them are
	switch alone := len(nodes) == 1; {
	case roster.IsFollower(first), alone && Replicas(set) <= 1 && order.Node(first).Replica == 0:
		return nil
	case alone && Replicas(set) > 1 && !order.SharesSigner(first):
		return fault.New(fault.Refused, "StatefulSet %s/%s has %d replicas: two processes with the same consensus key would double-sign",
			set.Namespace, set.Name, Replicas(set)).
			Hint("run: %s; only if each pod has its own key, or one remote signer serves all pods, describe each in spec.workload.nodes instead",
				edit.With("StatefulSet", set, "scale statefulset %s --replicas=1", set.Name))
	}
	for replica := firstOrdinal(set); replica < firstOrdinal(set)+Replicas(set); replica++ {
		pod := roster.PodName(set.Name, replica)
		if _, ok := described[pod]; ok {
			continue
		}
		err := fault.New(fault.Config, "the network does not describe pod %s, so a roll or an upgrade would omit it", pod)
		if order.SharesSigner(first) {
			return err.Hint("add {name: %s, statefulSet: %s, replica: %d, signsFor: %s, rpc: URL} to spec.workload.nodes, or scale the StatefulSet down", pod, set.Name, replica, order.Name(order.ValidatorOf(first)))
		}
		return err.Hint("add %s to spec.workload.names and {name: %s, statefulSet: %s, replica: %d} to spec.workload.nodes, or scale the StatefulSet down", pod, pod, set.Name, replica)
	}
	return nil
}

// SharesStatefulSet reports whether a node's StatefulSet also runs other pods. For a follower, the network need not
// describe those pods.
func (u *Units) Shared(ordinal int) bool {
	return u.Set != nil && !roster.IsFurther(ordinal) || u.Each[ordinal].Replicas > 1 || u.Order.SharesSet(ordinal)
}

// InSameStatefulSet reports whether two nodes run in the same StatefulSet, and so have the same pod template.
func (u *Units) SameSet(a, b int) bool {
	if a == b || !u.Order.Named() && !roster.IsFurther(a) && !roster.IsFurther(b) {
		return a == b || u.Set != nil
	}
	return u.Shared(a) && u.Order.Workload(a) == u.Order.Workload(b)
}

// SharesSetWithValidators reports whether a node's StatefulSet also runs another validator. Such a node must get every
// new pod template, even if it has no stake.
func (u *Units) AmongValidators(ordinal int) bool {
	return u.Set != nil || u.Shared(ordinal) &&
		slices.ContainsFunc(u.Asked(), func(o int) bool { return o != u.Order.ValidatorOf(ordinal) && u.SameSet(ordinal, o) })
}

// ExpectedNodes returns all nodes that should have a pod, including followers and the additional nodes of validators. It
// omits nodes whose cluster could not be read.
func (u *Units) AskedNodes() roster.Ordinals {
	return slices.DeleteFunc(append(u.Asked(), u.Order.Further()...), func(ordinal int) bool {
		return !u.Each[ordinal].Asked || u.Each[ordinal].Unknown != nil
	})
}

// NodesOf returns the given validators, and those of their additional nodes that should have a pod.
func (u *Units) NodesOf(validators roster.Ordinals) roster.Ordinals {
	return u.Order.NodesOf(validators).Without(slices.DeleteFunc(u.Order.Further(), func(ordinal int) bool { return u.Each[ordinal].Asked }))
}

// WouldSuspendPin reports whether restarting a node with the given revision would endanger another pod of its
// StatefulSet.
//
// A pinned StatefulSet has the OnDelete strategy, so that no pod is recreated from the older current revision. To give
// that older revision to one node, Rollcall must suspend the pin. Another pod that was lost meanwhile would then get
// the older revision too, which it must not run again.
func (u *Units) Unpins(ordinal int, revision string) bool {
	if state := u.Each[ordinal]; state.Override != OverridePinned || revision == state.Template || revision != state.Current {
		return false
	}
	for o, other := range u.Each {
		if o != ordinal && other.Asked && other.Revision != revision && u.SameSet(o, ordinal) {
			return true
		}
	}
	return false
}
