package roster

import (
	"cmp"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
)

// Kind is the kind of object that runs a node.
type Kind string

// The kinds of workload. A node whose pod is found by a label selector has the empty kind.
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

// NameOf returns the workload's name if it is of the given kind, and "" otherwise.
func (w Workload) NameOf(kind Kind) string {
	if w.Kind != kind {
		return ""
	}
	return w.Name
}

// Workload returns what runs a node; the zero value if the node is WatchOnly.
func (o Order) Workload(ordinal int) Workload {
	if !o.Named() && !IsFurther(ordinal) {
		return Workload{StatefulSet, o.set}
	}
	switch node := o.Node(ordinal); {
	case node.Selector != "":
		return Workload{}
	case node.Deployment != "":
		return Workload{Deployment, node.Deployment}
	case node.Pod != "":
		return Workload{OperatorPod, node.Pod}
	default:
		return Workload{StatefulSet, strings.ReplaceAll(cmp.Or(node.StatefulSet, o.set), NamePlaceholder, o.Name(ordinal))}
	}
}

// WatchOnly reports whether a node's pod is found by a selector. Rollcall never restarts it.
func (o Order) WatchOnly(ordinal int) bool { return o.Workload(ordinal).Kind == "" }

// Editable reports whether a node has a pod template, which an upgrade, a recovery and a resync need.
func (o Order) Editable(ordinal int) bool {
	kind := o.Workload(ordinal).Kind
	return kind == StatefulSet || kind == Deployment
}

// Uneditable is the opposite of Editable, for filters.
func (o Order) Uneditable(ordinal int) bool { return !o.Editable(ordinal) }

// HasDeployments reports whether a node runs in a Deployment, in which a user cannot stage a pod template.
func (o Order) HasDeployments() bool {
	return slices.ContainsFunc(o.Separate(), func(node int) bool { return o.Workload(node).Kind == Deployment })
}

// PodNameVaries reports whether a node's next pod may have another name.
func (o Order) PodNameVaries(ordinal int) bool {
	kind := o.Workload(ordinal).Kind
	return kind == "" || kind == Deployment
}

// OwnsSet reports whether a node is the only node of a StatefulSet, so that a scale to zero stops no other.
func (o Order) OwnsSet(ordinal int) bool {
	listedByName := o.Named() || IsFurther(ordinal)
	return listedByName && o.StatefulSet(ordinal) != "" && !o.SharesSet(ordinal)
}

// RefuseRestart returns a fault.Refused error if a node is WatchOnly.
func (o Order) RefuseRestart(ordinal int) error {
	if !o.WatchOnly(ordinal) {
		return nil
	}
	return fault.New(fault.Refused, "Rollcall cannot restart %s", o.Title(ordinal)).
		Because("its pod is found by the selector %s, so Rollcall controls neither when its next pod starts nor with which image and key", o.Node(ordinal).Selector).
		Hint("if the pod has a persistent volume, replace selector in its entry with deployment, statefulSet or pod (%s), and run %s; "+
			"otherwise use the tool that manages the pod, for one validator at a time, and after each run: %s", edit.Network(o.object), remedy.ApplyRBAC(), remedy.Verify())
}

// RefuseEdit returns a fault.Refused error unless a node is Editable.
func (o Order) RefuseEdit(ordinal int) error {
	if o.Workload(ordinal).Kind != OperatorPod {
		return o.RefuseRestart(ordinal)
	}
	return fault.New(fault.Refused, "Rollcall can only restart %s", o.Title(ordinal)).
		Because("an operator decides the image, the keys and the volumes of pod %s", o.Pod(ordinal)).
		Hint("make the change in the operator's resource; for a plain restart, run: %s", remedy.Roll(o.Name(ordinal)))
}
