// Package schedule predicts whether the scheduler would find a Kubernetes node for a recreated pod.
//
// It checks cordons, taints, node selectors, required node affinity and the node affinity of volumes.
// It does not check capacity, pod affinity or topology spread constraints.
package schedule

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/klog/v2"

	"github.com/rollcall-dev/rollcall/internal/kube"
)

// perPage bounds the memory that a list of a large cluster takes.
const perPage = 100

// Obstacle returns why no Kubernetes node would accept the successor of a pod that runs on a node;
// empty if one would. template returns the successor's spec, or nil if that is the pod's own. An
// error, such as a missing permission to read Nodes, means that the answer is unknown. With
// autoscaler, a node that has yet to be created counts too.
func Obstacle(
	ctx context.Context, c *kube.Clients, podName, nodeName string, autoscaler bool, template func() (*corev1.PodSpec, error),
) (string, error) {
	node, err := c.Kube.CoreV1().Nodes().Get(ctx, nodeName, metav1.GetOptions{})
	if err != nil {
		return "", err
	}
	pod, err := c.Kube.CoreV1().Pods(c.Namespace).Get(ctx, podName, metav1.GetOptions{})
	if err != nil {
		return "", err
	}
	next, err := template()
	if err != nil {
		return "", err
	}
	if next != nil { // the pod's tolerations include those that admission adds
		pod.Spec.NodeSelector, pod.Spec.Affinity = next.NodeSelector, next.Affinity
		pod.Spec.Tolerations = append(pod.Spec.Tolerations, next.Tolerations...)
	}
	why := rejection(pod, node)
	if why == "" {
		return "", nil
	}
	volumes, err := volumeAffinities(ctx, c, pod)
	if err != nil {
		return "", err
	}
	canMount := func(n *corev1.Node) bool {
		return !slices.ContainsFunc(volumes, func(v *nodeaffinity.NodeSelector) bool { return !v.Match(n) })
	}
	if autoscaler && pod.Spec.NodeSelector[corev1.LabelHostname] == "" && canMount(provisioned(pod, node)) {
		return "", nil
	}
	if found, err := anyNode(ctx, c, func(n *corev1.Node) bool { return rejection(pod, n) == "" && canMount(n) }); found || err != nil {
		return "", err
	}
	if len(volumes) > 0 {
		return fmt.Sprintf("Kubernetes node %s %s, and no other node that accepts the pod can mount its volume", nodeName, why), nil
	}
	return fmt.Sprintf("Kubernetes node %s %s, and no other node accepts the pod", nodeName, why), nil
}

// FitsElsewhere reports whether the scheduler could put a pod on another Kubernetes node than the named one.
func FitsElsewhere(ctx context.Context, c *kube.Clients, spec corev1.PodSpec, nodeName string) (bool, error) {
	pod := &corev1.Pod{Spec: spec}
	return anyNode(ctx, c, func(n *corev1.Node) bool { return n.Name != nodeName && rejection(pod, n) == "" })
}

// rejection returns why the scheduler would not put a pod on a node.
func rejection(p *corev1.Pod, n *corev1.Node) string {
	tolerated := func(taint corev1.Taint) bool {
		return slices.ContainsFunc(p.Spec.Tolerations, func(t corev1.Toleration) bool {
			return t.ToleratesTaint(klog.Background(), &taint, true)
		})
	}
	if n.Spec.Unschedulable && !tolerated(corev1.Taint{Key: corev1.TaintNodeUnschedulable, Effect: corev1.TaintEffectNoSchedule}) {
		return "is cordoned"
	}
	for _, taint := range n.Spec.Taints {
		if taint.Effect != corev1.TaintEffectPreferNoSchedule && !tolerated(taint) {
			return "has the taint " + taint.ToString()
		}
	}
	if matches, err := nodeaffinity.GetRequiredNodeAffinity(p).Match(n); err == nil && !matches {
		return "does not match the pod's node selector or affinity"
	}
	return ""
}

// volumeAffinities returns the nodes to which each PersistentVolume of a pod is restricted.
func volumeAffinities(ctx context.Context, c *kube.Clients, p *corev1.Pod) (all []*nodeaffinity.NodeSelector, err error) {
	for o := (metav1.ListOptions{Limit: perPage}); ; {
		list, err := c.Kube.CoreV1().PersistentVolumes().List(ctx, o)
		if err != nil {
			return nil, err
		}
		for _, v := range list.Items {
			usedByPod := v.Status.Phase == corev1.VolumeBound && mounts(p, v.Spec.ClaimRef)
			if a := v.Spec.NodeAffinity; a != nil && a.Required != nil && usedByPod {
				selector, err := nodeaffinity.NewNodeSelector(a.Required)
				if err != nil {
					return nil, err
				}
				all = append(all, selector)
			}
		}
		o.Continue = list.Continue
		if o.Continue == "" {
			return all, nil
		}
	}
}

func mounts(p *corev1.Pod, claim *corev1.ObjectReference) bool {
	return claim != nil && claim.Namespace == p.Namespace && slices.ContainsFunc(p.Spec.Volumes, func(v corev1.Volume) bool {
		return v.PersistentVolumeClaim != nil && v.PersistentVolumeClaim.ClaimName == claim.Name
	})
}

func anyNode(ctx context.Context, c *kube.Clients, fits func(*corev1.Node) bool) (bool, error) {
	for o := (metav1.ListOptions{Limit: perPage}); ; {
		list, err := c.Kube.CoreV1().Nodes().List(ctx, o)
		if err != nil {
			return false, err
		}
		if slices.ContainsFunc(list.Items, func(n corev1.Node) bool { return fits(&n) }) {
			return true, nil
		}
		o.Continue = list.Continue
		if o.Continue == "" {
			return false, nil
		}
	}
}

// Alike reports whether the scheduler treats two pod specs the same.
func Alike(a, b corev1.PodSpec) bool {
	return apiequality.Semantic.DeepEqual(constraints(a), constraints(b))
}

// constraints returns the fields of a pod spec that the scheduler reads.
func constraints(p corev1.PodSpec) corev1.PodSpec {
	s := corev1.PodSpec{
		NodeSelector: p.NodeSelector, Affinity: p.Affinity, Tolerations: p.Tolerations,
		TopologySpreadConstraints: p.TopologySpreadConstraints,
		SchedulerName:             p.SchedulerName, SchedulingGates: p.SchedulingGates,
		PriorityClassName: p.PriorityClassName, RuntimeClassName: p.RuntimeClassName,
		Resources: p.Resources, ResourceClaims: p.ResourceClaims, HostNetwork: p.HostNetwork,
		Volumes: slices.DeleteFunc(slices.Clone(p.Volumes), func(v corev1.Volume) bool {
			return v.PersistentVolumeClaim == nil && v.Ephemeral == nil
		}),
	}
	for _, c := range slices.Concat(p.InitContainers, p.Containers) {
		ports := slices.DeleteFunc(slices.Clone(c.Ports), func(port corev1.ContainerPort) bool {
			return port.HostPort == 0 && !p.HostNetwork
		})
		s.Containers = append(s.Containers, corev1.Container{Resources: c.Resources, Ports: ports})
	}
	return s
}
