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

// perPage is the page size of list requests. It bounds the memory that listing the Nodes or PersistentVolumes of a
// large cluster takes.
const perPage = 100

// WhyUnschedulable returns why no Kubernetes node would accept the replacement of the pod podName, which now runs on
// nodeName. It returns "" if the replacement can be scheduled. An error, such as a missing permission to read Nodes,
// means that the answer is unknown.
//
// nextSpec returns the replacement's spec, or nil if the spec stays the same. If hasAutoscaler is true, a Kubernetes
// node that the autoscaler would probably create can also accept the replacement.
func WhyUnschedulable(
	ctx context.Context, clients *kube.Clients, podName, nodeName string, hasAutoscaler bool, nextSpec func() (*corev1.PodSpec, error),
) (string, error) {
	node, err := clients.Kube.CoreV1().Nodes().Get(ctx, nodeName, metav1.GetOptions{})
	if err != nil {
		return "", err
	}
	pod, err := clients.Kube.CoreV1().Pods(clients.Namespace).Get(ctx, podName, metav1.GetOptions{})
	if err != nil {
		return "", err
	}
	next, err := nextSpec()
	if err != nil {
		return "", err
	}
	if next != nil {
		// Admission has added some of the current pod's tolerations, and would add them to the replacement too. They are
		// not in next, so keep the current tolerations.
		pod.Spec.NodeSelector, pod.Spec.Affinity = next.NodeSelector, next.Affinity
		pod.Spec.Tolerations = append(pod.Spec.Tolerations, next.Tolerations...)
	}
	reason := rejectionReason(pod, node)
	if reason == "" {
		return "", nil
	}
	volumes, err := volumeAffinities(ctx, clients, pod)
	if err != nil {
		return "", err
	}
	canMount := func(n *corev1.Node) bool {
		return !slices.ContainsFunc(volumes, func(v *nodeaffinity.NodeSelector) bool { return !v.Match(n) })
	}
	if hasAutoscaler && pod.Spec.NodeSelector[corev1.LabelHostname] == "" && canMount(predictAutoscaledNode(pod, node)) {
		return "", nil
	}
	if found, err := anyNodeMatches(ctx, clients, func(n *corev1.Node) bool { return rejectionReason(pod, n) == "" && canMount(n) }); found || err != nil {
		return "", err
	}
	if len(volumes) > 0 {
		return fmt.Sprintf("Kubernetes node %s %s, and no other node that accepts the pod can mount its volume", nodeName, reason), nil
	}
	return fmt.Sprintf("Kubernetes node %s %s, and no other node accepts the pod", nodeName, reason), nil
}

// FitsElsewhere reports whether the scheduler could put a pod on another Kubernetes node than the named one.
func FitsElsewhere(ctx context.Context, clients *kube.Clients, spec corev1.PodSpec, nodeName string) (bool, error) {
	pod := &corev1.Pod{Spec: spec}
	return anyNodeMatches(ctx, clients, func(n *corev1.Node) bool { return n.Name != nodeName && rejectionReason(pod, n) == "" })
}

// rejectionReason returns why the scheduler would not put a pod on a Kubernetes node; "" if it would.
func rejectionReason(pod *corev1.Pod, node *corev1.Node) string {
	tolerated := func(taint corev1.Taint) bool {
		return slices.ContainsFunc(pod.Spec.Tolerations, func(t corev1.Toleration) bool {
			const enableComparisonOperators = true
			return t.ToleratesTaint(klog.Background(), &taint, enableComparisonOperators)
		})
	}
	if node.Spec.Unschedulable && !tolerated(corev1.Taint{Key: corev1.TaintNodeUnschedulable, Effect: corev1.TaintEffectNoSchedule}) {
		return "is cordoned"
	}
	for _, taint := range node.Spec.Taints {
		if taint.Effect != corev1.TaintEffectPreferNoSchedule && !tolerated(taint) {
			return "has the taint " + taint.ToString()
		}
	}
	if matches, err := nodeaffinity.GetRequiredNodeAffinity(pod).Match(node); err == nil && !matches {
		return "does not match the pod's node selector or affinity"
	}
	return ""
}

// volumeAffinities returns the required node affinity of each PersistentVolume that a pod mounts.
func volumeAffinities(ctx context.Context, clients *kube.Clients, pod *corev1.Pod) (all []*nodeaffinity.NodeSelector, err error) {
	for options := (metav1.ListOptions{Limit: perPage}); ; {
		list, err := clients.Kube.CoreV1().PersistentVolumes().List(ctx, options)
		if err != nil {
			return nil, err
		}
		for _, volume := range list.Items {
			usedByPod := volume.Status.Phase == corev1.VolumeBound && mountsClaim(pod, volume.Spec.ClaimRef)
			if affinity := volume.Spec.NodeAffinity; affinity != nil && affinity.Required != nil && usedByPod {
				selector, err := nodeaffinity.NewNodeSelector(affinity.Required)
				if err != nil {
					return nil, err
				}
				all = append(all, selector)
			}
		}
		options.Continue = list.Continue
		if options.Continue == "" {
			return all, nil
		}
	}
}

func mountsClaim(pod *corev1.Pod, claim *corev1.ObjectReference) bool {
	return claim != nil && claim.Namespace == pod.Namespace && slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool {
		return v.PersistentVolumeClaim != nil && v.PersistentVolumeClaim.ClaimName == claim.Name
	})
}

func anyNodeMatches(ctx context.Context, clients *kube.Clients, fits func(*corev1.Node) bool) (bool, error) {
	for options := (metav1.ListOptions{Limit: perPage}); ; {
		list, err := clients.Kube.CoreV1().Nodes().List(ctx, options)
		if err != nil {
			return false, err
		}
		if slices.ContainsFunc(list.Items, func(n corev1.Node) bool { return fits(&n) }) {
			return true, nil
		}
		options.Continue = list.Continue
		if options.Continue == "" {
			return false, nil
		}
	}
}

// HaveSameConstraints reports whether the scheduler treats two pod specs the same.
func HaveSameConstraints(a, b corev1.PodSpec) bool {
	return apiequality.Semantic.DeepEqual(constraints(a), constraints(b))
}

// constraints returns the fields of a pod spec that the scheduler reads.
func constraints(spec corev1.PodSpec) corev1.PodSpec {
	result := corev1.PodSpec{
		NodeSelector: spec.NodeSelector, Affinity: spec.Affinity, Tolerations: spec.Tolerations,
		TopologySpreadConstraints: spec.TopologySpreadConstraints,
		SchedulerName:             spec.SchedulerName, SchedulingGates: spec.SchedulingGates,
		PriorityClassName: spec.PriorityClassName, RuntimeClassName: spec.RuntimeClassName,
		Resources: spec.Resources, ResourceClaims: spec.ResourceClaims, HostNetwork: spec.HostNetwork,
		Volumes: slices.DeleteFunc(slices.Clone(spec.Volumes), func(v corev1.Volume) bool {
			return v.PersistentVolumeClaim == nil && v.Ephemeral == nil
		}),
	}
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		ports := slices.DeleteFunc(slices.Clone(c.Ports), func(port corev1.ContainerPort) bool {
			return port.HostPort == 0 && !spec.HostNetwork
		})
		result.Containers = append(result.Containers, corev1.Container{Resources: c.Resources, Ports: ports})
	}
	return result
}
