// Package findmachines lists the Kubernetes nodes that must run an upgrade's image, so that each
// node can pull it before the chain halts.
//
// The step changes nothing. It refuses every upgrade that the plan step would refuse, before any
// trial pod starts. Once the chain has halted it lists no nodes, so that an unavailable node
// cannot delay the others.
//
// It does not guarantee that every node pulls the image. A trial pod tolerates a cordon, but
// runs on a fallback node if its node is full, newly tainted or gone.
//
// A trial pod runs the new image once to test it. The name find-machines is kept for compatibility: it refers to
// Kubernetes nodes, not to chain nodes.
package findmachines

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
)

// Config of the step.
type Config struct {
	step.Common
	upgrade.Target
}

// Step is find-machines.
var Step = step.New("find-machines", "list the Kubernetes nodes that must run an upgrade's image", find, step.Looking)

func find(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	p, voting, err := upgrade.Preview(ctx, s, c.Target)
	if err != nil {
		return step.Result{}, err
	}
	all, msg := trials{Machines: []trialNode{}}, "the chain has halted, so the image trial is skipped"
	switch {
	case s.Common.DryRun:
		msg = "dry run: the image trial is skipped"
	case voting:
		msg = "the proposal is in its voting period, so the image trial is skipped"
	case p.Takes != "": // there are blocks left until the height
		pods, err := podSpecs(ctx, s)
		if err != nil {
			return step.Result{}, err
		}
		if all, err = trialsOf(ctx, s.Workload, pods, c.Image, s.Common.Host); err != nil {
			return step.Result{}, err
		}
		msg = "the image must run on " + plan.Count(len(all.Machines), "Kubernetes node")
	}
	machines, err := json.Marshal(all.Machines)
	if err != nil {
		return step.Result{}, fmt.Errorf("encode the Kubernetes nodes: %w", err)
	}
	pod, err := json.Marshal(all.Pod)
	if err != nil {
		return step.Result{}, fmt.Errorf("encode the pod output: %w", err)
	}
	return step.Result{Message: msg, Outputs: map[string]string{"machines": string(machines), "pod": string(pod)}}, nil
}

// podSpecs returns the full specs of the desired validators' pods, by ordinal. The workload's pod list omits most of
// the spec.
func podSpecs(ctx context.Context, s *step.Session) (map[int]corev1.PodSpec, error) {
	u, err := s.Workload.List(ctx)
	if err != nil {
		return nil, err
	}
	all := map[int]corev1.PodSpec{}
	for _, o := range s.Wanted {
		p := u.Each[o].Pod
		if p == nil || s.ClientsOf(o) != s.Clients { // a workflow starts pods only in its own cluster
			continue
		}
		whole, err := s.Clients.Kube.CoreV1().Pods(s.Clients.Namespace).Get(ctx, p.Name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			continue // the pod is being recreated, possibly on another Kubernetes node
		}
		if err != nil {
			return nil, kube.Explain(err, "get", "pods", s.Clients.Namespace, p.Name)
		}
		all[o] = whole.Spec
	}
	return all, nil
}

// trials lists the Kubernetes nodes on which an image is tested, and the settings that the trial pods need.
type trials struct {
	Machines []trialNode
	Pod      podSettings
}

// trialNode is one image to test on one Kubernetes node. Workflow templates depend on its JSON names.
type trialNode struct {
	Name  string `json:"machine"`
	Image string `json:"image"`
	// Fallback is the node that runs the trial when the scheduler cannot use this node.
	Fallback string `json:"fallback"`
}

// podSettings lets a trial pod run on the validators' Kubernetes nodes, and pull from their registry.
type podSettings struct {
	Tolerations      []corev1.Toleration           `json:"tolerations,omitempty"`
	ImagePullSecrets []corev1.LocalObjectReference `json:"imagePullSecrets,omitempty"`
}

// trialsOf returns each pair of Kubernetes node and image once. image is the new image; if it is empty, the
// validators' pod templates already have it. host is the Kubernetes node that runs this step.
func trialsOf(ctx context.Context, w workload.Workloads, pods map[int]corev1.PodSpec, image, host string) (all trials, err error) {
	all = trials{Machines: []trialNode{}, Pod: podSettings{Tolerations: slices.Clone(alwaysTolerated)}}
	for _, o := range slices.Sorted(maps.Keys(pods)) {
		p := pods[o]
		if p.NodeName == "" { // the pod is not scheduled yet
			continue
		}
		m := trialNode{Name: p.NodeName, Image: image, Fallback: fallback(p.NodeName, host, pods)}
		if image == "" {
			if m.Image, err = w.Image(ctx, o); err != nil {
				return trials{}, err
			}
		}
		all.Machines = appendUnique(all.Machines, m)
		for _, t := range p.Tolerations {
			all.Pod.Tolerations = appendUnique(all.Pod.Tolerations, t)
		}
		if err := step.CheckImage(m.Image); err != nil { // Argo would expand a {{...}} expression in the name
			return all, err
		}
		for _, s := range p.ImagePullSecrets {
			all.Pod.ImagePullSecrets = appendUnique(all.Pod.ImagePullSecrets, s)
		}
	}
	return all, nil
}

// alwaysTolerated lets a trial run on a cordoned node, and keeps a PreferNoSchedule taint from
// outweighing the trial's preference for its node. Other NoSchedule taints are not tolerated:
// they include those of an unreachable node, where the trial would never start.
var alwaysTolerated = []corev1.Toleration{
	{Key: corev1.TaintNodeUnschedulable, Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoSchedule},
	{Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectPreferNoSchedule},
}

// fallback returns a second node for a trial, or the node itself if no other is known. The first
// choice is host, which has just accepted a pod of the same size.
func fallback(node, host string, pods map[int]corev1.PodSpec) string {
	if host != "" && host != node {
		return host
	}
	for _, o := range slices.Sorted(maps.Keys(pods)) {
		if other := pods[o].NodeName; other != "" && other != node {
			return other
		}
	}
	return node
}

// appendUnique appends an element unless the list already contains it.
func appendUnique[E any](list []E, one E) []E {
	if slices.ContainsFunc(list, func(e E) bool { return reflect.DeepEqual(e, one) }) {
		return list
	}
	return append(list, one)
}
