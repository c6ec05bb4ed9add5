package hazard

import (
	"cmp"
	"context"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// FindInNetwork calls Find for the chain nodes of a network that have a pod or should have a pod. It fails only if it
// cannot read their StatefulSets or pods.
func FindInNetwork(ctx context.Context, clients *kube.Clients, vnet *v1alpha1.ValidatorNetwork, states *workload.NodeStates) ([]diag.Finding, error) {
	nodes, err := readNodes(ctx, clients, vnet, states)
	if err != nil {
		return nil, err
	}
	return Find(ctx, clients, nodes), nil
}

// readNodes reads the workloads of the chain nodes that have a pod or should have a pod.
func readNodes(ctx context.Context, clients *kube.Clients, vnet *v1alpha1.ValidatorNetwork, states *workload.NodeStates) (nodes []Node, _ error) {
	layout := states.Layout
	for _, ordinal := range slices.Sorted(maps.Keys(states.ByOrdinal)) {
		state := states.ByOrdinal[ordinal]
		if !state.ExpectsPod && state.Pod == nil || state.ClusterErr != nil {
			continue
		}
		set, err := readStatefulSet(ctx, clients, states, ordinal)
		if err != nil && !apierrors.IsNotFound(err) {
			return nil, err
		}
		var pod *corev1.Pod
		// To save memory, state.Pod has only a part of its spec, so read the whole pod.
		if state.Pod != nil && (set == nil || state.IsOutdated) {
			found, err := clients.ForCluster(state.Cluster).Kube.CoreV1().Pods(clients.Namespace).Get(ctx, state.Pod.Name, metav1.GetOptions{})
			if err == nil {
				pod = found
			} else if !apierrors.IsNotFound(err) {
				return nil, kube.WrapAPIError(err, "get", "pods", clients.Namespace, state.Pod.Name)
			}
		}
		if set != nil || pod != nil {
			node := NodeOf(layout.PodName(ordinal), set, pod)
			node.RPC = layout.ExpandPlaceholders(cmp.Or(layout.NodeSpec(ordinal).RPC, vnet.Spec.Chain.RPC), ordinal)
			node.Cluster, node.IsFollower = state.Cluster, roster.IsFollower(ordinal)
			nodes = append(nodes, node)
		}
	}
	return nodes, nil
}

// readStatefulSet returns a node's StatefulSet, or its Deployment converted to a StatefulSet. It returns nil for any
// other workload.
func readStatefulSet(ctx context.Context, clients *kube.Clients, states *workload.NodeStates, ordinal int) (set *appsv1.StatefulSet, err error) {
	switch {
	// The validators share one StatefulSet. Auxiliary nodes, such as sentries, are not part of it.
	case states.SharedStatefulSet != nil && !roster.IsAuxiliary(ordinal):
		set = states.SharedStatefulSet
	case states.Layout.HasPodTemplate(ordinal):
		set, err = workload.StatefulSetOf(ctx, clients, states.Layout, ordinal)
	}
	return set, err
}

// NodeOf builds the Node for the pod with the given name. set is the chain node's StatefulSet and pod is its existing
// pod. One of the two may be nil.
func NodeOf(name string, set *appsv1.StatefulSet, pod *corev1.Pod) Node {
	if set == nil {
		return Node{NextPod: pod}
	}
	n := Node{StatefulSet: set, NextPod: &corev1.Pod{ObjectMeta: set.Spec.Template.ObjectMeta, Spec: set.Spec.Template.Spec}}
	n.NextPod.Name = name
	if pod != nil && workload.Revision(pod) != set.Status.UpdateRevision {
		n.OutdatedPod = pod
	}
	return n
}
