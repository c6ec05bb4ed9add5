package pdb

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file finds the budgets that cover a network's pods.

// Coverage describes the budgets and the pods of a network's namespace in one cluster.
type Coverage struct {
	// Guarded are the budgets that cover only pods of the network, or that a user has included.
	Guarded []string

	clients *kube.Clients
	network *v1alpha1.ValidatorNetwork
	budgets []policyv1.PodDisruptionBudget
	pods    []podInfo
	// shared are the budgets that also cover other pods. Closing them would block those pods' evictions.
	shared []string
	// abandoned are the budgets that the guard has closed for this network, and no longer guards.
	abandoned []string
}

// role is the purpose of a pod in the network; empty for any other pod.
type role string

const (
	validatorRole role = "validators"
	followerRole  role = "followers"
)

// podInfo is what a budget depends on.
type podInfo struct {
	name   string
	labels labels.Set
	role   role
	owner  roster.Workload
	// isReady is false for a terminating pod.
	isReady, isRetired bool
}

// isLeftBehind reports whether the pod of a retired validator does not work, as after the deletion of its keys. A shared StatefulSet
// keeps such a pod, which would use up a budget for good.
func (p podInfo) isLeftBehind() bool { return p.isRetired && !p.isReady }

// ReadCoverage lists the budgets and the pods in the cluster of clients.
func ReadCoverage(ctx context.Context, clients *kube.Clients, vnet *v1alpha1.ValidatorNetwork) (*Coverage, error) {
	list, err := clients.Kube.PolicyV1().PodDisruptionBudgets(clients.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, kube.WrapAPIError(err, "list", "poddisruptionbudgets.policy", clients.Namespace, "")
	}
	c := &Coverage{clients: clients, network: vnet, budgets: list.Items}
	layout := roster.LayoutOf(vnet)
	roleOf, retired := rolesIn(layout), map[string]bool{}
	for _, name := range layout.ListedRetiredNames() {
		ordinal, _ := layout.Ordinal(name)
		retired[layout.PodName(ordinal)] = true
	}
	err = workload.EachPod(ctx, clients, "", func(pod *corev1.Pod) {
		if phase := pod.Status.Phase; phase != corev1.PodSucceeded && phase != corev1.PodFailed {
			c.pods = append(c.pods, podInfo{pod.Name, pod.Labels, roleOf(pod), workload.OwnerOf(pod), workload.IsReady(pod), retired[pod.Name]})
		}
	})
	if err != nil {
		return nil, err
	}
	for i := range c.budgets {
		c.classify(&c.budgets[i])
	}
	return c, nil
}

// rolesIn returns a function that gives a pod's role in a network.
func rolesIn(layout roster.Layout) func(*corev1.Pod) role {
	nodeByWorkload, nodeBySelector := layout.Workloads(), map[int]labels.Selector{}
	for _, node := range layout.NamedNodes() {
		if selector, err := labels.Parse(layout.NodeSpec(node).Selector); err == nil && layout.IsWatchOnly(node) {
			nodeBySelector[node] = selector
		}
	}
	return func(pod *corev1.Pod) role {
		node, isListed := nodeByWorkload[workload.OwnerOf(pod)]
		if !isListed { // a pod without a controller
			node, isListed = nodeByWorkload[roster.Workload{Kind: roster.OperatorPod, Name: pod.Name}]
		}
		for candidate, selector := range nodeBySelector {
			if !isListed && selector.Matches(labels.Set(pod.Labels)) {
				node, isListed = candidate, true
			}
		}
		switch {
		case !isListed:
			return ""
		case roster.IsFollower(node):
			return followerRole
		}
		return validatorRole
	}
}

func (c *Coverage) classify(budget *policyv1.PodDisruptionBudget) {
	var coversNetwork, coversOthers bool
	for _, pod := range c.pods {
		if covers(budget.Spec.Selector, pod) {
			coversNetwork, coversOthers = coversNetwork || pod.role != "", coversOthers || pod.role == ""
		}
	}
	closure, _, _ := readClosure(budget) // the guard reports an unreadable record
	isClosedForNetwork := closure != nil && (closure.Network == c.network.Name || closure.Network == "" && coversNetwork)
	isIncluded := budget.Annotations[v1alpha1.DrainGuardAnnotation] == "on"
	switch {
	case c.isOff(), coversOthers && !isIncluded:
		if coversNetwork && !c.isOff() {
			c.shared = append(c.shared, budget.Name)
		}
		if isClosedForNetwork {
			c.abandoned = append(c.abandoned, budget.Name)
		}
	case coversNetwork, isClosedForNetwork: // a closed budget's only pod may be gone for a moment
		c.Guarded = append(c.Guarded, budget.Name)
	}
}

func (c *Coverage) isOff() bool {
	return c.network.Annotations[v1alpha1.DrainGuardAnnotation] == "off" || c.network.IsInTeardown()
}

func covers(selector *metav1.LabelSelector, pod podInfo) bool {
	parsed, err := metav1.LabelSelectorAsSelector(selector)
	return err == nil && parsed.Matches(pod.labels)
}

func (c *Coverage) coveredPods(selector *metav1.LabelSelector) []podInfo {
	return slices.DeleteFunc(slices.Clone(c.pods), func(pod podInfo) bool { return !covers(selector, pod) })
}

// haveReplicas reports whether Kubernetes can apply maxUnavailable to the pods, for which it needs their controllers' replicas.
func haveReplicas(pods []podInfo) bool {
	return !slices.ContainsFunc(pods, func(pod podInfo) bool {
		return pod.owner.Kind != roster.StatefulSet && pod.owner.Kind != roster.Deployment
	})
}

// stateOf describes a budget of the named cluster.
func (c *Coverage) stateOf(object *policyv1.PodDisruptionBudget, cluster string) (*budgetState, error) {
	selector, err := metav1.LabelSelectorAsSelector(object.Spec.Selector)
	if err != nil {
		return nil, fault.New(fault.Config, "read the selector of PodDisruptionBudget %s", object.Name).Wrap(err)
	}
	record, original, err := readClosure(object)
	if err != nil {
		return nil, err
	}
	pods := c.coveredPods(object.Spec.Selector)
	return &budgetState{object, record, Budget{
		Name: object.Name, Cluster: cluster, Selector: selector, Pods: len(pods), setting: original,
		allowOne: allowOneCommand(object, original, pods).InCluster(cluster),
	}, c}, nil
}

// uncoveredPods returns the pods of a role that need a budget, and that no budget of a user covers.
func (c *Coverage) uncoveredPods(r role) []podInfo {
	return slices.DeleteFunc(slices.Clone(c.pods), func(pod podInfo) bool {
		return pod.role != r || pod.isLeftBehind() || slices.ContainsFunc(c.budgets, func(budget policyv1.PodDisruptionBudget) bool {
			return budget.Name != c.ownName(r) && covers(budget.Spec.Selector, pod)
		})
	})
}
