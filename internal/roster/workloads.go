package roster

import (
	"slices"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// PodName is a StatefulSet's name for a pod.
func PodName(statefulSet string, ordinal int) string {
	return statefulSet + "-" + strconv.Itoa(ordinal)
}

// Ordinal is the inverse of PodName.
func Ordinal(statefulSet, pod string) (int, bool) {
	s, ok := strings.CutPrefix(pod, statefulSet+"-")
	if !ok {
		return 0, false
	}
	n, err := strconv.Atoi(s)
	return n, err == nil && n >= 0 && strconv.Itoa(n) == s
}

// StatefulSets returns the names of all StatefulSets that run, or may come to run, validators.
func (o Order) StatefulSets() (names []string) {
	if !o.Named() {
		names = []string{o.set}
	}
	for _, ordinal := range o.Separate() {
		if name := o.StatefulSet(ordinal); name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// Workloads returns one node of each workload that Rollcall can restart.
func (o Order) Workloads() map[Workload]int {
	all := map[Workload]int{}
	for _, ordinal := range slices.Backward(o.workloads()) {
		all[o.Workload(ordinal)] = ordinal
	}
	delete(all, Workload{})
	return all
}

// SharesSet reports whether the spec assigns a node to a replica other than 0 of this node's StatefulSet.
func (o Order) SharesSet(ordinal int) bool {
	inSet := func(name string) bool {
		other, ok := o.Ordinal(name)
		return ok && o.StatefulSet(other) != "" && o.StatefulSet(other) == o.StatefulSet(ordinal)
	}
	return slices.ContainsFunc(o.nodes, func(n v1alpha1.NodeSpec) bool { return n.Replica > 0 && inSet(n.Name) }) ||
		slices.ContainsFunc(o.followers, func(f v1alpha1.FollowerSpec) bool { return f.Replica > 0 && inSet(f.Name) })
}

// Separate returns the nodes that the spec lists by name, as opposed to the pods of a StatefulSet shared by
// all validators.
func (o Order) Separate() (all Ordinals) {
	for ordinal := range o.names {
		all = append(all, ordinal)
	}
	return append(all, o.Further()...)
}

// ExpandFor expands a pattern of spec.keys for the validator that spec.workload.template runs. That validator
// need not be in spec.workload.names.
func (o Order) ExpandFor(pattern, name string) (string, error) {
	if ordinal, ok := o.Ordinal(name); ok && !o.Unlisted(ordinal) {
		return o.Expand(pattern, ordinal), nil
	}
	if strings.Contains(pattern, "{ordinal}") || strings.Contains(pattern, "{id}") {
		return "", fault.New(fault.Config, "cannot determine which keys the template mounts: spec.keys uses %s, but %s is not in spec.workload.names and has no ordinal", pattern, name).
			Hint("use {name} in spec.keys, or set spec.workload.template to the StatefulSet of a listed validator")
	}
	o.names = []string{name}
	return o.Expand(pattern, 0), nil
}

// NameOf extracts a validator's name from the name of its StatefulSet. The validator need not be listed.
func (o Order) NameOf(set string) (name string, ok bool) {
	before, after, _ := strings.Cut(o.set, NamePlaceholder)
	name, ok = strings.CutPrefix(set, before)
	if !ok {
		return "", false
	}
	name, ok = strings.CutSuffix(name, after)
	return name, ok && name != ""
}

// Pattern returns the name of the shared StatefulSet or, if the order is Named, the pattern of the
// StatefulSets' names.
func (o Order) Pattern() string { return o.set }

// Namespace returns the network's namespace.
func (o Order) Namespace() string { return o.namespace }

// ConsensusEntryPattern returns spec.keys.consensusEntry.
func (o Order) ConsensusEntryPattern() string { return o.keys.ConsensusEntry }

// NameCount returns the number of validators that have a name of their own, including those that
// are only in the roster.
func (o Order) NameCount() int { return len(o.names) }

// Start returns the lowest ordinal.
func (o Order) Start() int { return o.first }

// StartingAt returns the order of a shared StatefulSet whose ordinals begin at first.
func (o Order) StartingAt(first int) Order {
	o.first = first
	return o
}

// WithPods returns the order with the names of the pods whose names vary, by ordinal.
func (o Order) WithPods(pods map[int]string) Order {
	o.pods = pods
	return o
}
