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
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// FindInNetwork calls Find for the chain nodes of a network that have a pod or should have a pod. It fails only if it
// cannot read their StatefulSets or pods.
func OfNetwork(ctx context.Context, clients *kube.Clients, vnet *v1alpha1.ValidatorNetwork, states *workload.Units) (Report, error) {
	nodes, err := readNodes(ctx, clients, vnet, states)
	if err != nil {
		return Report{}, err
	}
	return Find(ctx, clients, nodes), nil
}

// readNodes reads the workloads of the chain nodes that have a pod or should have a pod.
func readNodes(ctx context.Context, clients *kube.Clients, vnet *v1alpha1.ValidatorNetwork, states *workload.Units) (nodes []Node, _ error) {
	order := states.Order
	for _, ordinal := range slices.Sorted(maps.Keys(states.Each)) {
		state := states.Each[ordinal]
		if !state.Asked && state.Pod == nil || state.Unknown != nil {
			continue
		}
		set, err := readSet(ctx, clients, states, ordinal)
		if err != nil && !apierrors.IsNotFound(err) {
			return nil, err
		}
		var pod *corev1.Pod
		if state.Pod != nil && (set == nil || state.Old) { // the listed pod has only a part of its spec, so read the whole pod
			found, err := clients.In(state.Cluster).Kube.CoreV1().Pods(clients.Namespace).Get(ctx, state.Pod.Name, metav1.GetOptions{})
			if err == nil {
				pod = found
			} else if !apierrors.IsNotFound(err) {
				return nil, kube.Explain(err, "get", "pods", clients.Namespace, state.Pod.Name)
			}
		}
		if set != nil || pod != nil {
			node := NodeOf(order.Pod(ordinal), set, pod)
			node.RPC = order.Expand(cmp.Or(order.Node(ordinal).RPC, vnet.Spec.Chain.RPC), ordinal)
			node.Cluster, node.Follower = state.Cluster, roster.IsFollower(ordinal)
			nodes = append(nodes, node)
		}
	}
	return nodes, nil
}

// readStatefulSet returns a node's StatefulSet, or its Deployment converted to a StatefulSet. It returns nil for any
// other workload.
func readSet(ctx context.Context, clients *kube.Clients, states *workload.Units, ordinal int) (set *appsv1.StatefulSet, err error) {
	switch {
	case states.Set != nil && !roster.IsFurther(ordinal):
		set = states.Set
	case states.Order.Editable(ordinal):
		set, err = workload.StatefulSetOf(ctx, clients, states.Order, ordinal)
	}
	return set, err
}

// NodeOf builds the Node for the pod with the given name. Either set or pod may be nil.
func NodeOf(name string, set *appsv1.StatefulSet, pod *corev1.Pod) Node {
	if set == nil {
		return Node{Pod: pod}
	}
	n := Node{Set: set, Pod: &corev1.Pod{ObjectMeta: set.Spec.Template.ObjectMeta, Spec: set.Spec.Template.Spec}}
	n.Pod.Name = name
	if pod != nil && workload.Revision(pod) != set.Status.UpdateRevision {
		n.Running = pod
	}
	return n
}
