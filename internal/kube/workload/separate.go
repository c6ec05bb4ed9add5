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
// If several nodes share a validator's remote signer, all but the first are called its additional nodes.

// addSeparate adds the states of the nodes with the given ordinals. sets are the namespace's StatefulSets by name.
// selected collects the pods of the nodes that have no StatefulSet.
func (u *NodeStates) addSeparate(sets map[string]*appsv1.StatefulSet, selected *podSelection, pods podList, ordinals roster.Ordinals) error {
	if err := u.Layout.CheckAuxiliaryNodes(); err != nil {
		return err
	}
	nodes := map[types.UID]roster.Ordinals{} // by StatefulSet
	for _, ordinal := range ordinals {
		switch name := u.Layout.StatefulSetName(ordinal); {
		case name == "":
		case sets[name] == nil:
			u.ByOrdinal[ordinal] = NodeState{NoPodReason: "StatefulSet " + name + " does not exist and must be installed"}
		default:
			s := sets[name]
			u.ByOrdinal[ordinal], nodes[s.UID] = separateNodeState(u.Layout, s, ordinal), append(nodes[s.UID], ordinal)
		}
	}
	for _, uid := range slices.Sorted(maps.Keys(nodes)) {
		if err := checkReplicas(u.Layout, sets[u.Layout.StatefulSetName(nodes[uid][0])], nodes[uid]); err != nil {
			return err
		}
	}
	err := pods(func(pod *corev1.Pod) {
		selected.collect(pod)
		if owner := metav1.GetControllerOf(pod); owner != nil {
			for _, ordinal := range nodes[owner.UID] {
				// A validator node that has the StatefulSet to itself gets its pod, whatever the pod's name. Any other
				// node is matched by the pod's name.
				if len(nodes[owner.UID]) == 1 && !roster.IsFollower(ordinal) || pod.Name == u.Layout.PodName(ordinal) {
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

func separateNodeState(layout roster.Layout, set *appsv1.StatefulSet, ordinal int) NodeState {
	state := nodeStateOf(layout, set, max(0, int(layout.NodeSpec(ordinal).Replica)-firstOrdinal(set)))
	if !state.ExpectsPod {
		state.NoPodReason = fmt.Sprintf("StatefulSet %s is scaled to %d", set.Name, Replicas(set))
	}
	return state
}

// checkReplicas returns an error if a StatefulSet that runs a validator has a pod that the network does not describe.
// That pod could have the same consensus key.
func checkReplicas(layout roster.Layout, set *appsv1.StatefulSet, nodes roster.Ordinals) error {
	described := map[string]int{} // by pod
	for _, ordinal := range nodes {
		if other, taken := described[layout.PodName(ordinal)]; taken {
			return fault.New(fault.Config, "StatefulSet %s is described as both %s and %s", set.Name, layout.DisplayName(other), layout.DisplayName(ordinal)).
				WithAdvice("in spec.workload.nodes, give each node its own StatefulSet or its own replica")
		}
		described[layout.PodName(ordinal)] = ordinal
	}
	first := nodes[0] // followers are sorted last, so if this node is a follower, all of them are
	switch alone := len(nodes) == 1; {
	case roster.IsFollower(first), alone && Replicas(set) <= 1 && layout.NodeSpec(first).Replica == 0:
		return nil
	case alone && Replicas(set) > 1 && !layout.SharesSigner(first):
		return fault.New(fault.Refused, "StatefulSet %s/%s has %d replicas: two processes with the same consensus key would double-sign",
			set.Namespace, set.Name, Replicas(set)).
			WithAdvice("run: %s; only if each pod has its own key, or one remote signer serves all pods, describe each in spec.workload.nodes instead",
				edit.Kubectl("StatefulSet", set, "scale statefulset %s --replicas=1", set.Name))
	}
	for replica := firstOrdinal(set); replica < firstOrdinal(set)+Replicas(set); replica++ {
		pod := roster.PodName(set.Name, replica)
		if _, ok := described[pod]; ok {
			continue
		}
		err := fault.New(fault.Config, "the network does not describe pod %s, so a roll or an upgrade would omit it", pod)
		if layout.SharesSigner(first) {
			return err.WithAdvice("add {name: %s, statefulSet: %s, replica: %d, signsFor: %s, rpc: URL} to spec.workload.nodes, or scale the StatefulSet down",
				pod, set.Name, replica, layout.Name(layout.ValidatorOf(first)))
		}
		return err.WithAdvice(
			"add %s to spec.workload.names and {name: %s, statefulSet: %s, replica: %d} to spec.workload.nodes, or scale the StatefulSet down",
			pod, pod, set.Name, replica)
	}
	return nil
}

// SharesStatefulSet reports whether a node's StatefulSet also runs other pods. For a follower, those other pods need
// not be listed in the ValidatorNetwork.
func (u *NodeStates) SharesStatefulSet(ordinal int) bool {
	return u.SharedStatefulSet != nil && !roster.IsAuxiliary(ordinal) || u.ByOrdinal[ordinal].Replicas > 1 || u.Layout.SharesStatefulSet(ordinal)
}

// InSameStatefulSet reports whether two nodes run in the same StatefulSet, and so have the same pod template.
func (u *NodeStates) InSameStatefulSet(a, b int) bool {
	if a == b || !u.Layout.HasNamedValidators() && !roster.IsAuxiliary(a) && !roster.IsAuxiliary(b) {
		return a == b || u.SharedStatefulSet != nil
	}
	return u.SharesStatefulSet(a) && u.Layout.Workload(a) == u.Layout.Workload(b)
}

// SharesSetWithValidators reports whether a node's StatefulSet also runs another validator. Such a node shares that
// validator's pod template, so it must be updated too, even if it has no stake.
func (u *NodeStates) SharesSetWithValidators(ordinal int) bool {
	return u.SharedStatefulSet != nil || u.SharesStatefulSet(ordinal) &&
		slices.ContainsFunc(u.ExpectedValidators(), func(o int) bool { return o != u.Layout.ValidatorOf(ordinal) && u.InSameStatefulSet(ordinal, o) })
}

// ExpectedNodes returns all nodes that should have a pod, including followers and the additional nodes of validators. It
// omits nodes whose cluster could not be read.
func (u *NodeStates) ExpectedNodes() roster.Ordinals {
	return slices.DeleteFunc(append(u.ExpectedValidators(), u.Layout.AuxiliaryNodes()...), func(ordinal int) bool {
		return !u.ByOrdinal[ordinal].ExpectsPod || u.ByOrdinal[ordinal].ClusterErr != nil
	})
}

// NodesOf returns the given validators, and those of their additional nodes that should have a pod.
func (u *NodeStates) NodesOf(validators roster.Ordinals) roster.Ordinals {
	return u.Layout.NodesOf(validators).Without(slices.DeleteFunc(u.Layout.AuxiliaryNodes(), func(ordinal int) bool { return u.ByOrdinal[ordinal].ExpectsPod }))
}

// WouldSuspendPin reports whether restarting a node with the given revision would lift its StatefulSet's pin while
// another pod still needs that pin. A pin is the OnDelete strategy that Rollcall sets so that every recreated pod gets
// the newest revision.
//
// Suppose that validator-0 runs the new revision, and validator-1 is to be restarted with the old one,
// status.currentRevision. Kubernetes creates a pod from the old revision only without OnDelete, so Rollcall must lift
// the pin during that restart. If the pod of validator-0 is lost at that moment, it also comes back with the old
// revision, which it must not run again.
func (u *NodeStates) WouldSuspendPin(ordinal int, revision string) bool {
	if state := u.ByOrdinal[ordinal]; state.OnDeleteReason != OnDeleteForPin || revision == state.TemplateRevision || revision != state.CurrentRevision {
		return false
	}
	for o, other := range u.ByOrdinal {
		if o != ordinal && other.ExpectsPod && other.PodRevision != revision && u.InSameStatefulSet(o, ordinal) {
			return true
		}
	}
	return false
}
