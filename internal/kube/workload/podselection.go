package workload

import (
	"cmp"
	"context"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file finds the pods of the chain nodes that have no StatefulSet. Such a node runs in a Deployment, in a pod of a
// Kubernetes operator, or in any pod that matches a label selector.

// IsFinished reports whether a pod's containers have ended and will not start again.
func IsFinished(pod *corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
}

// podSelection collects the pods of chain nodes that have no StatefulSet. Its maps are keyed by the node's ordinal.
type podSelection struct {
	layout  roster.Layout
	nodes   roster.Ordinals
	matches map[int]func(*corev1.Pod) bool
	pods    map[int][]*corev1.Pod
}

func newSelection(o roster.Layout, nodes roster.Ordinals) (*podSelection, error) {
	s := &podSelection{layout: o, nodes: nodes, matches: map[int]func(*corev1.Pod) bool{}, pods: map[int][]*corev1.Pod{}}
	for _, ordinal := range nodes {
		switch w := o.Workload(ordinal); w.Kind {
		case roster.Deployment:
			s.matches[ordinal] = func(pod *corev1.Pod) bool { return !IsFinished(pod) && DeploymentOf(pod) == w.Name }
		case roster.OperatorPod:
			s.matches[ordinal] = func(pod *corev1.Pod) bool { return pod.Name == w.Name }
		default:
			text := o.NodeSpec(ordinal).Selector
			selector, err := labels.Parse(text)
			if err != nil || selector.Empty() {
				return nil, fault.New(fault.Config, "the selector of %s is not a label selector: %q", o.DisplayName(ordinal), text).
					WithAdvice("correct its entry of spec.workload.nodes, for example to app.kubernetes.io/instance=%s", o.Name(ordinal))
			}
			s.matches[ordinal] = func(pod *corev1.Pod) bool { return !IsFinished(pod) && selector.Matches(labels.Set(pod.Labels)) }
		}
	}
	return s, nil
}

func (s *podSelection) collect(pod *corev1.Pod) {
	for ordinal, matches := range s.matches {
		if matches(pod) {
			s.pods[ordinal] = append(s.pods[ordinal], pod)
		}
	}
}

// currentPod returns the first of a node's pods that is not terminating. If all are terminating, it returns the first
// pod. It returns nil if there is no pod.
func currentPod(all []*corev1.Pod) *corev1.Pod {
	if len(all) == 0 {
		return nil
	}
	return all[max(0, slices.IndexFunc(all, func(pod *corev1.Pod) bool { return pod.DeletionTimestamp == nil }))]
}

// pod returns a node's current pod. It returns an error if a validator has two pods that are not terminating.
func (s *podSelection) pod(ordinal int) (*corev1.Pod, error) {
	const risk = "two processes with the same consensus key would double-sign"
	activePods := slices.DeleteFunc(slices.Clone(s.pods[ordinal]), func(pod *corev1.Pod) bool { return pod.DeletionTimestamp != nil })
	switch owner := s.layout.Workload(ordinal); {
	case len(activePods) < 2 || roster.IsFollower(ordinal):
		return currentPod(s.pods[ordinal]), nil
	case owner.Kind == roster.Deployment:
		return nil, fault.New(fault.Refused, "%s has pods %s and %s: "+risk, owner, activePods[0].Name, activePods[1].Name).
			WithAdvice("give it one replica and the strategy Recreate: %s", remedy.Kubectl("edit %s", owner.Path()).InNamespace(s.layout.Namespace()))
	}
	return nil, fault.New(fault.Refused, "the selector of %s matches pods %s and %s: "+risk,
		s.layout.DisplayName(ordinal), activePods[0].Name, activePods[1].Name).
		WithAdvice("stop one of them, or narrow the selector in spec.workload.nodes: %s",
			remedy.Kubectl("get pods -l '%s'", s.layout.NodeSpec(ordinal).Selector).InNamespace(s.layout.Namespace()))
}

// addTo adds a NodeState for each node of the selection. For a Deployment, it sets only the pod, and addDeployments
// fills in the rest.
func (s *podSelection) addTo(states *NodeStates) error {
	if len(s.nodes) == 0 {
		return nil
	}
	ordinalByPod, podNames := map[string]int{}, map[int]string{}
	states.Layout = states.Layout.WithPods(podNames) // the layout keeps this map, which is filled in below
	for ordinal, pod := range states.Pods() {
		ordinalByPod[pod.Name] = ordinal
	}
	for _, ordinal := range s.nodes {
		pod, err := s.pod(ordinal)
		if err != nil {
			return err
		}
		states.ByOrdinal[ordinal] = s.nodeState(ordinal, pod)
		if pod == nil {
			continue
		}
		if other, taken := ordinalByPod[pod.Name]; taken {
			return fault.New(fault.Config, "pod %s is described as both %s and %s", pod.Name, s.layout.DisplayName(other), s.layout.DisplayName(ordinal)).
				WithAdvice("in spec.workload, give each node its own workload, or a selector that matches only its own pod")
		}
		ordinalByPod[pod.Name], podNames[ordinal] = ordinal, pod.Name
	}
	return nil
}

func (s *podSelection) nodeState(ordinal int, pod *corev1.Pod) NodeState {
	switch {
	case s.layout.Workload(ordinal).Kind == roster.OperatorPod:
		return operatorPodState(s.layout, ordinal, pod)
	case pod == nil:
		return NodeState{NoPodReason: s.noPodReason(ordinal)}
	}
	return NodeState{ExpectsPod: true, Pod: pod}
}

func (s *podSelection) noPodReason(ordinal int) string {
	if s.layout.IsWatchOnly(ordinal) {
		return "no pod matches the selector " + s.layout.NodeSpec(ordinal).Selector
	}
	return s.layout.Workload(ordinal).String() + " has no pod"
}

// selectPod returns the pod of a node whose pod has no fixed name, because it belongs to a Deployment or is found by a
// selector.
func selectPod(ctx context.Context, clients *kube.Clients, layout roster.Layout, ordinal int) (*corev1.Pod, error) {
	s, err := newSelection(layout, []int{ordinal})
	if err != nil {
		return nil, err
	}
	// Without a selector, the node runs in a Deployment. All pods of Deployments have the label pod-template-hash.
	selector := cmp.Or(layout.NodeSpec(ordinal).Selector, appsv1.DefaultDeploymentUniqueLabelKey)
	if err := EachPod(ctx, clients.ForCluster(layout.Cluster(ordinal)), selector, s.collect); err != nil {
		return nil, err
	}
	p, err := s.pod(ordinal)
	if p == nil && err == nil {
		err = fault.New(fault.Transient, "%s", s.noPodReason(ordinal))
	}
	return p, err
}
