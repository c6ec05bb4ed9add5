package pdb

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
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
	labels labels.Set
	role   role
	owner  roster.Workload
}

// ReadCoverage lists the budgets and the pods in the cluster of clients.
func ReadCoverage(ctx context.Context, clients *kube.Clients, vnet *v1alpha1.ValidatorNetwork) (*Coverage, error) {
	list, err := clients.Kube.PolicyV1().PodDisruptionBudgets(clients.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, kube.WrapAPIError(err, "list", "poddisruptionbudgets.policy", clients.Namespace, "")
	}
	c := &Coverage{clients: clients, network: vnet, budgets: list.Items}
	roleOf := rolesIn(roster.LayoutOf(vnet))
	err = workload.EachPod(ctx, clients, "", func(pod *corev1.Pod) {
		if phase := pod.Status.Phase; phase != corev1.PodSucceeded && phase != corev1.PodFailed {
			c.pods = append(c.pods, podInfo{pod.Labels, roleOf(pod), workload.OwnerOf(pod)})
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
	closure, _ := readClosure(budget) // the guard reports an unreadable record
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

func (c *Coverage) isOff() bool { return c.network.Annotations[v1alpha1.DrainGuardAnnotation] == "off" }

func covers(selector *metav1.LabelSelector, pod podInfo) bool {
	parsed, err := metav1.LabelSelectorAsSelector(selector)
	return err == nil && parsed.Matches(pod.labels)
}

// uncoveredPods returns the pods of a role that no budget of a user covers.
func (c *Coverage) uncoveredPods(r role) []podInfo {
	return slices.DeleteFunc(slices.Clone(c.pods), func(pod podInfo) bool {
		return pod.role != r || slices.ContainsFunc(c.budgets, func(budget policyv1.PodDisruptionBudget) bool {
			return budget.Name != c.ownName(r) && covers(budget.Spec.Selector, pod)
		})
	})
}
