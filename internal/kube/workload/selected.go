package workload

import (
	"context"
	"maps"
	"slices"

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

// selection collects the pods of the validators that are found by a selector.
type selection struct {
	order     roster.Order
	selectors map[int]labels.Selector
	pods      map[int][]*corev1.Pod
}

func newSelection(o roster.Order, ordinals []int) (*selection, error) {
	s := &selection{order: o, selectors: map[int]labels.Selector{}, pods: map[int][]*corev1.Pod{}}
	for _, ordinal := range ordinals {
		text := o.Node(ordinal).Selector
		selector, err := labels.Parse(text)
		if err != nil || selector.Empty() {
			return nil, fault.New(fault.Config, "the selector of %s is not a label selector: %q", o.Title(ordinal), text).
				Hint("correct its entry of spec.workload.nodes, for example to app.kubernetes.io/instance=%s", o.Name(ordinal))
		}
		s.selectors[ordinal] = selector
	}
	return s, nil
}

func (s *selection) see(p *corev1.Pod) {
	for ordinal, selector := range s.selectors {
		if !Finished(p) && selector.Matches(labels.Set(p.Labels)) {
			s.pods[ordinal] = append(s.pods[ordinal], p)
		}
	}
}

// pod returns a validator's pod, or nil. A terminating pod counts only until it has a successor.
func (s *selection) pod(ordinal int) (*corev1.Pod, error) {
	all := s.pods[ordinal]
	staying := slices.DeleteFunc(slices.Clone(all), func(p *corev1.Pod) bool { return p.DeletionTimestamp != nil })
	switch {
	case len(staying) > 1 && !roster.IsFollower(ordinal):
		return nil, fault.New(fault.Refused, "the selector of %s matches pods %s and %s: two processes with the same consensus key would double-sign", s.order.Title(ordinal), staying[0].Name, staying[1].Name).
			Hint("stop one of them, or narrow the selector in spec.workload.nodes: %s", remedy.Kubectl("get pods -l '%s'", s.selectors[ordinal]).In(s.order.Namespace()))
	case len(staying) > 0:
		return staying[0], nil
	case len(all) > 0:
		return all[0], nil
	}
	return nil, nil
}

// addTo adds a unit for each validator of the selection.
func (s *selection) addTo(u *Units) error {
	if len(s.selectors) == 0 {
		return nil
	}
	owners, selected := map[string]int{}, map[int]string{}
	u.Order = u.Order.WithPods(selected)
	for ordinal, p := range u.Pods() {
		owners[p.Name] = ordinal
	}
	for _, ordinal := range slices.Sorted(maps.Keys(s.selectors)) {
		p, err := s.pod(ordinal)
		if err != nil {
			return err
		}
		if p == nil {
			u.Each[ordinal] = Unit{Lacks: "no pod matches the selector " + s.selectors[ordinal].String()}
			continue
		}
		if other, taken := owners[p.Name]; taken {
			return fault.New(fault.Config, "pod %s is described as both %s and %s", p.Name, s.order.Title(other), s.order.Title(ordinal)).
				Hint("give each validator a selector that matches only its own pod, in spec.workload.nodes")
		}
		owners[p.Name], selected[ordinal] = ordinal, p.Name
		u.Each[ordinal] = Unit{Asked: true, Pod: p}
	}
	return nil
}

// selectPod returns the pod that a validator's selector matches.
func selectPod(ctx context.Context, c *kube.Clients, o roster.Order, ordinal int) (*corev1.Pod, error) {
	s, err := newSelection(o, []int{ordinal})
	if err != nil {
		return nil, err
	}
	if err := eachPod(ctx, c.In(o.Cluster(ordinal)), o.Node(ordinal).Selector, s.see); err != nil {
		return nil, err
	}
	p, err := s.pod(ordinal)
	if p == nil && err == nil {
		err = fault.New(fault.Transient, "no pod matches the selector %s", o.Node(ordinal).Selector)
	}
	return p, err
}
