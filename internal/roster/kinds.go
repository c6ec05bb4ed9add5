package roster

import (
	"cmp"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
)

// This file describes which Kubernetes object runs each chain node, and what Rollcall can therefore do with the node.
// A Layout lists the chain nodes of a network, and identifies each by a number, its ordinal.

// Kind is the kind of Kubernetes object that runs a chain node.
type Kind string

// The kinds of workload. The kind is empty if the spec gives only a label selector for a node's pod.
const (
	StatefulSet Kind = "StatefulSet"
	Deployment  Kind = "Deployment"
	// OperatorPod is a pod that a Kubernetes operator recreates under the same name.
	OperatorPod Kind = "pod"
)

// Workload names the object that runs a node.
type Workload struct {
	Kind Kind
	Name string
}

// String names the workload in a sentence.
func (w Workload) String() string { return string(w.Kind) + " " + w.Name }

// Resource returns the kind as a resource name for kubectl.
func (w Workload) Resource() string { return strings.ToLower(string(w.Kind)) }

// Path returns RESOURCE/NAME.
func (w Workload) Path() string { return w.Resource() + "/" + w.Name }

// Compare orders workloads by kind and name.
func (w Workload) Compare(other Workload) int { return cmp.Compare(w.String(), other.String()) }

// NameIfKind returns the workload's name if it is of the given kind, and "" otherwise.
func (w Workload) NameIfKind(kind Kind) string {
	if w.Kind != kind {
		return ""
	}
	return w.Name
}

// Workload returns the object that runs a chain node; the zero value if the node's pod is found by a label selector.
func (l Layout) Workload(ordinal int) Workload {
	if !l.HasNamedValidators() && !IsAuxiliary(ordinal) {
		return Workload{StatefulSet, l.statefulSetPattern}
	}
	switch node := l.NodeSpec(ordinal); {
	case node.Selector != "":
		return Workload{}
	case node.Deployment != "":
		return Workload{Deployment, node.Deployment}
	case node.Pod != "":
		return Workload{OperatorPod, node.Pod}
	default:
		return Workload{StatefulSet, strings.ReplaceAll(cmp.Or(node.StatefulSet, l.statefulSetPattern), NamePlaceholder, l.Name(ordinal))}
	}
}

// IsWatchOnly reports whether a node's pod is found by a label selector. Rollcall monitors such a node, but never
// restarts it.
func (l Layout) IsWatchOnly(ordinal int) bool { return l.Workload(ordinal).Kind == "" }

// HasPodTemplate reports whether a node's workload has a pod template that Rollcall can edit. An upgrade, a recovery
// from a halt and a replacement of the chain data all need to edit it.
func (l Layout) HasPodTemplate(ordinal int) bool {
	kind := l.Workload(ordinal).Kind
	return kind == StatefulSet || kind == Deployment
}

// LacksPodTemplate is the opposite of HasPodTemplate, for use with functions such as slices.DeleteFunc.
func (l Layout) LacksPodTemplate(ordinal int) bool { return !l.HasPodTemplate(ordinal) }

// HasDeployments reports whether any node runs in a Deployment.
func (l Layout) HasDeployments() bool {
	return slices.ContainsFunc(l.NamedNodes(), func(node int) bool { return l.Workload(node).Kind == Deployment })
}

// PodNameVaries reports whether a node's pod can get a different name when it is recreated.
func (l Layout) PodNameVaries(ordinal int) bool {
	kind := l.Workload(ordinal).Kind
	return kind == "" || kind == Deployment
}

// HasOwnStatefulSet reports whether a node is the only node of a StatefulSet. Scaling that StatefulSet to zero then
// stops no other node.
func (l Layout) HasOwnStatefulSet(ordinal int) bool {
	listedByName := l.HasNamedValidators() || IsAuxiliary(ordinal)
	return listedByName && l.StatefulSetName(ordinal) != "" && !l.SharesStatefulSet(ordinal)
}

// RequireRestartable returns a fault.Refused error if Rollcall only watches the node, and so cannot restart it.
func (l Layout) RequireRestartable(ordinal int) error {
	if !l.IsWatchOnly(ordinal) {
		return nil
	}
	return fault.New(fault.Refused, "Rollcall cannot restart %s", l.DisplayName(ordinal)).
		Because("its pod is found by the selector %s, so Rollcall controls neither when its next pod starts nor with which image and key",
			l.NodeSpec(ordinal).Selector).
		WithAdvice("if the pod has a persistent volume, replace selector in its entry with deployment, statefulSet or pod (%s), and run %s; "+
			"otherwise use the tool that manages the pod, for one validator at a time, and after each run: %s",
			edit.Network(l.networkMeta), remedy.ApplyRBAC(), remedy.Verify())
}

// RequirePodTemplate returns a fault.Refused error if the node has no pod template that Rollcall can edit.
func (l Layout) RequirePodTemplate(ordinal int) error {
	if l.Workload(ordinal).Kind != OperatorPod { // the only other nodes without a template are the watch-only nodes
		return l.RequireRestartable(ordinal)
	}
	return fault.New(fault.Refused, "Rollcall can only restart %s", l.DisplayName(ordinal)).
		Because("an operator decides the image, the keys and the volumes of pod %s", l.PodName(ordinal)).
		WithAdvice("make the change in the operator's resource; for a plain restart, run: %s", remedy.Roll(l.Name(ordinal)))
}
