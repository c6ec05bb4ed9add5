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

// OfNetwork is Find for the validators of a network that have a pod or should have one. It fails
// only if it cannot read their StatefulSets or pods.
func OfNetwork(ctx context.Context, c *kube.Clients, n *v1alpha1.ValidatorNetwork, units *workload.Units) (Report, error) {
	nodes, err := readNodes(ctx, c, n, units)
	if err != nil {
		return Report{}, err
	}
	return Find(ctx, c, nodes), nil
}

// readNodes reads the workloads of the validators that have a pod or should have one.
func readNodes(ctx context.Context, c *kube.Clients, n *v1alpha1.ValidatorNetwork, units *workload.Units) (nodes []Node, _ error) {
	order := units.Order
	for _, o := range slices.Sorted(maps.Keys(units.Each)) {
		unit := units.Each[o]
		if !unit.Asked && unit.Pod == nil || unit.Unknown != nil {
			continue
		}
		set, err := readSet(ctx, c, units, o)
		if err != nil && !apierrors.IsNotFound(err) {
			return nil, err
		}
		var pod *corev1.Pod
		if unit.Pod != nil && (set == nil || unit.Old) { // listed pods have only a part of their spec
			found, err := c.In(unit.Cluster).Kube.CoreV1().Pods(c.Namespace).Get(ctx, unit.Pod.Name, metav1.GetOptions{})
			if err == nil {
				pod = found
			} else if !apierrors.IsNotFound(err) {
				return nil, kube.Explain(err, "get", "pods", c.Namespace, unit.Pod.Name)
			}
		}
		if set != nil || pod != nil {
			node := NodeOf(order.Pod(o), set, pod)
			node.RPC = order.Expand(cmp.Or(order.Node(o).RPC, n.Spec.Chain.RPC), o)
			node.Cluster, node.Follower = unit.Cluster, roster.IsFollower(o)
			nodes = append(nodes, node)
		}
	}
	return nodes, nil
}

// readSet returns a node's StatefulSet, or its Deployment converted to a StatefulSet. It returns nil for any other
// workload.
func readSet(ctx context.Context, c *kube.Clients, units *workload.Units, ordinal int) (set *appsv1.StatefulSet, err error) {
	switch {
	case units.Set != nil && !roster.IsFurther(ordinal):
		set = units.Set
	case units.Order.Editable(ordinal):
		set, err = workload.StatefulSetOf(ctx, c, units.Order, ordinal)
	}
	return set, err
}

// NodeOf describes the workload of a pod. Either set or pod may be nil.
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
