package roster

import (
	"slices"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// This file maps between chain nodes and the names of their StatefulSets and pods. A Layout lists the chain nodes of
// a network, and identifies each by a number, its ordinal. Either all validators are pods of one shared StatefulSet,
// or each validator has a name and a workload of its own.

// PodName returns the name that a StatefulSet gives to the pod with an ordinal.
func PodName(statefulSet string, ordinal int) string {
	return statefulSet + "-" + strconv.Itoa(ordinal)
}

// PodOrdinal is the inverse of PodName.
func PodOrdinal(statefulSet, pod string) (int, bool) {
	suffix, ok := strings.CutPrefix(pod, statefulSet+"-")
	if !ok {
		return 0, false
	}
	ordinal, err := strconv.Atoi(suffix)
	return ordinal, err == nil && ordinal >= 0 && strconv.Itoa(ordinal) == suffix
}

// StatefulSets returns the names of all StatefulSets that run the network's chain nodes, or that will run them after
// a scale-up.
func (l Layout) StatefulSets() (names []string) {
	if !l.HasNamedValidators() {
		names = []string{l.statefulSetPattern}
	}
	for _, ordinal := range l.NamedNodes() {
		if name := l.StatefulSetName(ordinal); name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// Workloads maps each workload that Rollcall can restart to the ordinal of one of its nodes.
func (l Layout) Workloads() map[Workload]int {
	all := map[Workload]int{}
	for _, ordinal := range slices.Backward(l.workloadRepresentatives()) {
		all[l.Workload(ordinal)] = ordinal
	}
	delete(all, Workload{}) // nodes that are found by a label selector have no workload, and cannot be restarted
	return all
}

// SharesStatefulSet reports whether a node's StatefulSet runs several nodes. That is assumed if the spec assigns any
// node to a replica above 0 of that StatefulSet.
func (l Layout) SharesStatefulSet(ordinal int) bool {
	inSet := func(name string) bool {
		other, ok := l.Ordinal(name)
		return ok && l.StatefulSetName(other) != "" && l.StatefulSetName(other) == l.StatefulSetName(ordinal)
	}
	return slices.ContainsFunc(l.nodes, func(n v1alpha1.NodeSpec) bool { return n.Replica > 0 && inSet(n.Name) }) ||
		slices.ContainsFunc(l.followers, func(f v1alpha1.FollowerSpec) bool { return f.Replica > 0 && inSet(f.Name) })
}

// NamedNodes returns the nodes that the spec lists by name, as opposed to the pods of a StatefulSet shared by all
// validators.
func (l Layout) NamedNodes() (all Ordinals) {
	for ordinal := range l.names {
		all = append(all, ordinal)
	}
	return append(all, l.AuxiliaryNodes()...)
}

// ExpandPlaceholdersForName replaces the placeholders, such as {name}, in a pattern of spec.keys for the named
// validator. That validator need not be in spec.workload.names. For example, spec.workload.template names a StatefulSet
// that is copied for new validators, and the validator of that StatefulSet can be unlisted.
func (l Layout) ExpandPlaceholdersForName(pattern, name string) (string, error) {
	if ordinal, ok := l.Ordinal(name); ok && !l.IsUnlisted(ordinal) {
		return l.ExpandPlaceholders(pattern, ordinal), nil
	}
	if strings.Contains(pattern, "{ordinal}") || strings.Contains(pattern, "{id}") {
		return "", fault.New(fault.Config,
			"cannot determine which keys the template mounts: spec.keys uses %s, but %s is not in spec.workload.names and has no ordinal", pattern, name).
			WithAdvice("use {name} in spec.keys, or set spec.workload.template to the StatefulSet of a listed validator")
	}
	l.names = []string{name}
	return l.ExpandPlaceholders(pattern, 0), nil
}

// ValidatorNameOfStatefulSet extracts a validator's name from the name of its StatefulSet. The validator need not be in
// spec.workload.names.
func (l Layout) ValidatorNameOfStatefulSet(statefulSet string) (name string, ok bool) {
	prefix, suffix, _ := strings.Cut(l.statefulSetPattern, NamePlaceholder)
	name, ok = strings.CutPrefix(statefulSet, prefix)
	if !ok {
		return "", false
	}
	name, ok = strings.CutSuffix(name, suffix)
	return name, ok && name != ""
}

// StatefulSetPattern returns the name of the shared StatefulSet. If each validator has its own StatefulSet, it
// returns their name pattern, which contains {name}.
func (l Layout) StatefulSetPattern() string { return l.statefulSetPattern }

// Namespace returns the network's namespace.
func (l Layout) Namespace() string { return l.namespace }

// ConsensusEntryPattern returns spec.keys.consensusEntry.
func (l Layout) ConsensusEntryPattern() string { return l.keys.ConsensusEntry }

// NameCount returns the number of validators that have a name of their own, including those that remain only in
// status.roster.
func (l Layout) NameCount() int { return len(l.names) }

// FirstOrdinal returns the lowest pod ordinal of the shared StatefulSet.
func (l Layout) FirstOrdinal() int { return l.firstOrdinal }

// WithFirstOrdinal returns a copy of the layout for a shared StatefulSet whose pod ordinals begin at first.
func (l Layout) WithFirstOrdinal(first int) Layout {
	l.firstOrdinal = first
	return l
}

// WithPods returns a copy of the layout that knows the current pod names, by ordinal. Only nodes without a fixed pod
// name, such as those in a Deployment, need this.
func (l Layout) WithPods(pods map[int]string) Layout {
	l.pods = pods
	return l
}
