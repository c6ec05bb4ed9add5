// Package roster derives from a ValidatorNetwork which validators and other chain nodes exist, which validators
// should be staked (the members), and the names of their StatefulSets, pods and Secrets. It makes no API requests.
package roster

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// NamePlaceholder stands for a validator's name. If spec.workload.statefulSet contains it, each validator has a
// StatefulSet of its own. Otherwise all validators are pods of one shared StatefulSet.
const NamePlaceholder = "{name}"

// Layout lists the chain nodes of a network, and maps each to its name, workload, pod and Secret.
//
// Each node is identified by a number, its ordinal. A validator's ordinal is its index in spec.workload.names, or its
// pod's ordinal in the shared StatefulSet. Validators join the network in that order. Auxiliary nodes have very high
// ordinals. They are followers (non-validators, such as sentries), and redundant nodes that share a validator's
// remote signer.
type Order struct {
	set        string // spec.workload.statefulSet
	namespace  string
	object     *metav1.ObjectMeta // the ValidatorNetwork's metadata, for suggested commands
	names      []string           // nil with a shared StatefulSetName
	listed     int                // how many names come from the spec; the rest are only in status.roster
	retired    []string           // validators that a user has removed by name
	members    []string           // validators that the last scaling operation chose to stake
	preferred  []string           // non-members that join before the other non-members
	keys       v1alpha1.KeysSpec
	nodes      []v1alpha1.NodeSpec
	further    []v1alpha1.NodeSpec // redundant nodes that share a validator's remote signer (signsFor)
	followers  []v1alpha1.FollowerSpec
	pods       map[int]string // the current pod of each node whose pod name varies; see WithPods
	first      int            // lowest ordinal of the shared StatefulSetName
	cosmovisor *bool
	placement  *placement // nil unless the network spans several clusters
	// canGenerateKeys is true if the plugin can generate a validator's keys for the chain.
	generatesKeys bool
}

// LayoutOf returns the layout of a network. It assumes that pod ordinals start at 0; see WithFirstOrdinal.
func OrderOf(vnet *v1alpha1.ValidatorNetwork) Order {
	layout := Order{
		set:       vnet.Spec.Workload.StatefulSet,
		namespace: vnet.Namespace,
		object:    &vnet.ObjectMeta,
		retired:   Retired(vnet),
		keys:      vnet.Spec.Keys,
		nodes:     vnet.Spec.Workload.Nodes,
	}.withMembers(vnet)
	layout.cosmovisor = vnet.Spec.Workload.Cosmovisor
	layout.further = furtherEntries(layout.nodes)
	layout.placement = placementOf(vnet)
	layout.followers = vnet.Spec.Workload.Followers
	layout.generatesKeys = vnet.Spec.Chain.Adapter == "cosmos" && vnet.Spec.Stake.Amount != ""
	if !layout.Named() && len(vnet.Spec.Workload.Names) > 0 && len(layout.nodes) > 0 {
		layout.set = NamePlaceholder
	}
	if !strings.Contains(layout.set, NamePlaceholder) {
		return layout
	}
	layout.names, layout.listed = slices.Clip(vnet.Spec.Workload.Names), len(vnet.Spec.Workload.Names)
	for _, entry := range vnet.Status.Roster {
		if int(entry.Ordinal) >= layout.listed {
			// A validator that was removed from the spec has an ordinal after the listed validators.
			layout.names = append(layout.names, entry.Name)
		}
	}
	return layout
}

// Cosmovisor returns spec.workload.cosmovisor; nil if it is absent.
func (l Order) Cosmovisor() *bool { return l.cosmovisor }

// RetiredNames returns the validators that a user has removed by name, and that must stay out of the network. If a
// manifest without spec.retired has replaced the object, the copy of the list in the status applies.
func Retired(vnet *v1alpha1.ValidatorNetwork) []string {
	if vnet.Spec.Retired != nil {
		return vnet.Spec.Retired
	}
	return vnet.Status.Retired
}

// HasNamedValidators reports whether each validator has a name and a workload of its own.
func (l Order) Named() bool { return strings.Contains(l.set, NamePlaceholder) }

// Name returns a node's name from the spec, or its pod's name in a shared StatefulSetName.
func (l Order) Name(ordinal int) string {
	if IsFurther(ordinal) {
		return l.furtherEntry(ordinal).Name
	}
	if !l.Named() {
		return PodName(l.set, ordinal)
	}
	if ordinal < 0 || ordinal >= len(l.names) {
		return strconv.Itoa(ordinal)
	}
	return l.names[ordinal]
}

// DisplayName returns a node's name for a message, preceded by "validator", "node" or "follower" where needed.
func (l Order) Title(ordinal int) string {
	l.set = cmp.Or(l.set, "validator") // the CRD's default
	name := l.Name(ordinal)
	if IsFollower(ordinal) {
		return "follower " + name
	}
	if IsFurther(ordinal) {
		return "node " + name
	}
	if strings.HasPrefix(name, "validator") {
		return name
	}
	return "validator " + name
}

// Ordinal returns the ordinal of the chain node with the given name.
func (l Order) Ordinal(name string) (ordinal int, ok bool) {
	ordinal, ok = l.validatorNamed(name)
	if i := slices.IndexFunc(l.further, func(n v1alpha1.NodeSpec) bool { return n.Name == name }); !ok && i >= 0 {
		return firstFurther + i, true
	}
	if follower, isFollower := l.followerNamed(name); !ok && isFollower {
		return follower, true
	}
	return ordinal, ok
}

func (l Order) validatorNamed(name string) (ordinal int, ok bool) {
	if !l.Named() {
		ordinal, ok = Ordinal(l.set, name)
		return ordinal, ok && !IsFurther(ordinal)
	}
	i := slices.Index(l.names, name)
	return i, i >= 0
}

// StatefulSetName returns the name of the StatefulSetName that runs a node; empty for any other workload.
func (l Order) StatefulSet(ordinal int) string { return l.Workload(ordinal).NameOf(StatefulSet) }

// PodName returns the name of a node's pod. A Deployment or a label selector has no fixed pod name. For such a node,
// it returns the name that WithPods has set, or else the node's name.
func (l Order) Pod(ordinal int) string {
	switch w := l.Workload(ordinal); {
	case w.Kind == OperatorPod:
		return w.Name
	case w.Kind != StatefulSet:
		return cmp.Or(l.pods[ordinal], l.Name(ordinal))
	case l.Named(), IsFurther(ordinal):
		return PodName(l.StatefulSet(ordinal), int(l.Node(ordinal).Replica))
	}
	return PodName(l.set, ordinal)
}

// ExpandPlaceholders replaces {name}, {pod}, {ordinal}, {id} and {namespace} in a template. {id} is the ordinal plus one
// in three digits (001 for ordinal 0), as in Pocket Network's LocalNet.
func (l Order) Expand(template string, ordinal int) string {
	// This runs for each RPC endpoint on every poll, so it avoids strings.Replacer, which is slow to build.
	parts := strings.Split(template, "{")
	for i, part := range parts[1:] {
		parts[i+1] = "{" + part
		if name, rest, closed := strings.Cut(part, "}"); closed {
			parts[i+1] = l.placeholder("{"+name+"}", ordinal) + rest
		}
	}
	return strings.Join(parts, "")
}

// placeholderValue returns the value of a placeholder. An unknown placeholder is returned unchanged.
func (l Order) placeholder(token string, ordinal int) string {
	switch token {
	case NamePlaceholder:
		return l.Name(ordinal)
	case "{pod}":
		if l.PodNameVaries(ordinal) {
			return l.Name(ordinal)
		}
		return l.Pod(ordinal)
	case "{ordinal}":
		return strconv.Itoa(ordinal)
	case "{id}":
		return fmt.Sprintf("%03d", ordinal+1)
	case "{namespace}":
		return l.namespace
	}
	return token
}

// IsUnlisted reports whether an ordinal is beyond spec.workload.names, such as that of a validator that remains
// only in status.roster.
func (l Order) Unlisted(ordinal int) bool { return ordinal >= l.end() }

// endOrdinal returns the first ordinal after the validators that the spec allows.
func (l Order) end() int {
	if l.Named() {
		return l.listed
	}
	return firstFurther
}

// IsRetired reports whether a validator is retired.
func (l Order) IsRetired(ordinal int) bool { return slices.Contains(l.retired, l.Name(ordinal)) }

// WithRetired returns a copy of the layout in which the named validators are retired too. It returns an error for an
// unknown name.
func (l Order) Retiring(names []string) (Order, error) {
	l.retired = slices.Clone(l.retired)
	for _, name := range names {
		if _, ok := l.validatorNamed(name); !ok {
			return l, cmp.Or(l.RefuseFurther(name), l.unknown(name))
		}
		if !slices.Contains(l.retired, name) {
			l.retired = append(l.retired, name)
		}
	}
	return l, nil
}

func (l Order) unknown(name string) error {
	valid := "valid names are " + PodName(l.set, l.first) + ", " + PodName(l.set, l.first+1) + " and so on"
	if l.Named() {
		valid = "valid names are " + strings.Join(l.names[:min(len(l.names), maxNamed)], ", ")
		if more := len(l.names) - maxNamed; more > 0 {
			valid += fmt.Sprintf(" and %d more", more)
		}
	}
	return fault.New(fault.Config, "unknown validator %s: %s", strconv.QuoteToASCII(name), valid)
}

// maxNamesInError is how many names an error lists.
const maxNamed = 20

// ListedRetiredNames returns the retired validators that the spec still describes.
func (l Order) RetiredNames() []string {
	return slices.DeleteFunc(slices.Clone(l.retired), func(name string) bool {
		ordinal, ok := l.Ordinal(name)
		return !ok || l.Unlisted(ordinal)
	})
}

// WithRetirementCleared returns a copy of the layout in which the named validators are no longer retired. They may
// then join again when the validator count rises.
func (l Order) Clearing(names []string) Order {
	l.retired = slices.DeleteFunc(slices.Clone(l.retired), func(name string) bool { return slices.Contains(names, name) })
	return l
}

// WithReinstated returns a copy of the layout in which the named validators are no longer retired, and are members
// again.
func (l Order) Returning(names []string) Order {
	l = l.Clearing(names)
	if l.HasMembers() {
		l.members = slices.Concat(l.members, names)
	}
	return l
}
