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

// Finished reports whether a pod's containers have ended and will not start again.
func Finished(p *corev1.Pod) bool {
	return p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed
}

// selection collects the pods of the nodes that have no StatefulSet.
type selection struct {
	order   roster.Order
	nodes   roster.Ordinals
	matches map[int]func(*corev1.Pod) bool
	pods    map[int][]*corev1.Pod
}

func newSelection(o roster.Order, nodes roster.Ordinals) (*selection, error) {
	s := &selection{order: o, nodes: nodes, matches: map[int]func(*corev1.Pod) bool{}, pods: map[int][]*corev1.Pod{}}
	for _, ordinal := range nodes {
		switch w := o.Workload(ordinal); w.Kind {
		case roster.Deployment:
			s.matches[ordinal] = func(p *corev1.Pod) bool { return !Finished(p) && DeploymentOf(p) == w.Name }
		case roster.OperatorPod:
			s.matches[ordinal] = func(p *corev1.Pod) bool { return p.Name == w.Name }
		default:
			text := o.Node(ordinal).Selector
			selector, err := labels.Parse(text)
			if err != nil || selector.Empty() {
				return nil, fault.New(fault.Config, "the selector of %s is not a label selector: %q", o.Title(ordinal), text).
					Hint("correct its entry of spec.workload.nodes, for example to app.kubernetes.io/instance=%s", o.Name(ordinal))
			}
			s.matches[ordinal] = func(p *corev1.Pod) bool { return !Finished(p) && selector.Matches(labels.Set(p.Labels)) }
		}
	}
	return s, nil
}

func (s *selection) observe(p *corev1.Pod) {
	for ordinal, matches := range s.matches {
		if matches(p) {
			s.pods[ordinal] = append(s.pods[ordinal], p)
		}
	}
}

// currentPod returns one of a node's pods, or nil. A terminating pod counts only until it has a successor.
func currentPod(all []*corev1.Pod) *corev1.Pod {
	if len(all) == 0 {
		return nil
	}
	return all[max(0, slices.IndexFunc(all, func(p *corev1.Pod) bool { return p.DeletionTimestamp == nil }))]
}

// pod returns a node's current pod. It refuses a validator with two pods that are not terminating.
func (s *selection) pod(ordinal int) (*corev1.Pod, error) {
	const risk = "two processes with the same consensus key would double-sign"
	staying := slices.DeleteFunc(slices.Clone(s.pods[ordinal]), func(p *corev1.Pod) bool { return p.DeletionTimestamp != nil })
	switch w := s.order.Workload(ordinal); {
	case len(staying) < 2 || roster.IsFollower(ordinal):
		return currentPod(s.pods[ordinal]), nil
	case w.Kind == roster.Deployment:
		return nil, fault.New(fault.Refused, "%s has pods %s and %s: "+risk, w, staying[0].Name, staying[1].Name).
			Hint("give it one replica and the strategy Recreate: %s", remedy.Kubectl("edit %s", w.Path()).In(s.order.Namespace()))
	}
	return nil, fault.New(fault.Refused, "the selector of %s matches pods %s and %s: "+risk,
		s.order.Title(ordinal), staying[0].Name, staying[1].Name).
		Hint("stop one of them, or narrow the selector in spec.workload.nodes: %s",
			remedy.Kubectl("get pods -l '%s'", s.order.Node(ordinal).Selector).In(s.order.Namespace()))
}

// addTo adds a unit for each node of the selection. That of a Deployment has only its pod.
func (s *selection) addTo(u *Units) error {
	if len(s.nodes) == 0 {
		return nil
	}
	owners, selected := map[string]int{}, map[int]string{}
	u.Order = u.Order.WithPods(selected)
	for ordinal, p := range u.Pods() {
		owners[p.Name] = ordinal
	}
	for _, ordinal := range s.nodes {
		p, err := s.pod(ordinal)
		if err != nil {
			return err
		}
		u.Each[ordinal] = s.unit(ordinal, p)
		if p == nil {
			continue
		}
		if other, taken := owners[p.Name]; taken {
			return fault.New(fault.Config, "pod %s is described as both %s and %s", p.Name, s.order.Title(other), s.order.Title(ordinal)).
				Hint("in spec.workload, give each node its own workload, or a selector that matches only its own pod")
		}
		owners[p.Name], selected[ordinal] = ordinal, p.Name
	}
	return nil
}

func (s *selection) unit(ordinal int, p *corev1.Pod) Unit {
	switch {
	case s.order.Workload(ordinal).Kind == roster.OperatorPod:
		return operatorUnit(s.order, ordinal, p)
	case p == nil:
		return Unit{Lacks: s.noPod(ordinal)}
	}
	return Unit{Asked: true, Pod: p}
}

func (s *selection) noPod(ordinal int) string {
	if s.order.WatchOnly(ordinal) {
		return "no pod matches the selector " + s.order.Node(ordinal).Selector
	}
	return s.order.Workload(ordinal).String() + " has no pod"
}

// selectPod returns the pod of a node whose pod name varies.
func selectPod(ctx context.Context, c *kube.Clients, o roster.Order, ordinal int) (*corev1.Pod, error) {
	s, err := newSelection(o, []int{ordinal})
	if err != nil {
		return nil, err
	}
	selector := cmp.Or(o.Node(ordinal).Selector, appsv1.DefaultDeploymentUniqueLabelKey)
	if err := eachPod(ctx, c.In(o.Cluster(ordinal)), selector, s.observe); err != nil {
		return nil, err
	}
	p, err := s.pod(ordinal)
	if p == nil && err == nil {
		err = fault.New(fault.Transient, "%s", s.noPod(ordinal))
	}
	return p, err
}
