// Package roster derives from a ValidatorNetwork which validators exist, which of them should be staked (the
// members), and the names of their StatefulSets, pods and Secrets. It makes no requests.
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

// NamePlaceholder in spec.workload.statefulSet gives each validator a StatefulSet of its own.
const NamePlaceholder = "{name}"

// Order lists the validators of a network in the order in which they join: spec.workload.names, or
// the ordinals of the shared StatefulSet. A run identifies a validator by its ordinal, which is its
// pod's ordinal or its index in the list.
type Order struct {
	set        string // spec.workload.statefulSet
	namespace  string
	object     *metav1.ObjectMeta // of the network, for advice
	names      []string           // nil with a shared StatefulSet
	listed     int                // how many names come from the spec; the rest are only in status.roster
	retired    []string
	members    []string // accepted by the last plan; see Members
	preferred  []string // candidates that join before the others
	keys       v1alpha1.KeysSpec
	nodes      []v1alpha1.NodeSpec
	further    []v1alpha1.NodeSpec // redundant nodes that share a validator's remote signer (signsFor)
	followers  []v1alpha1.FollowerSpec
	pods       map[int]string // the current pod of each node whose pod name varies; see WithPods
	first      int            // lowest ordinal of the shared StatefulSet
	cosmovisor *bool
	placement  *placement // nil unless the network is Spread
	// generatesKeys is true if the plugin can generate a validator's keys for the chain.
	generatesKeys bool
}

// OrderOf returns the order that a network describes. It starts at ordinal 0: see StartingAt.
func OrderOf(n *v1alpha1.ValidatorNetwork) Order {
	o := Order{
		set:       n.Spec.Workload.StatefulSet,
		namespace: n.Namespace,
		object:    &n.ObjectMeta,
		retired:   Retired(n),
		keys:      n.Spec.Keys,
		nodes:     n.Spec.Workload.Nodes,
	}.withMembers(n)
	o.cosmovisor = n.Spec.Workload.Cosmovisor
	o.further = furtherEntries(o.nodes)
	o.placement = placementOf(n)
	o.followers = n.Spec.Workload.Followers
	o.generatesKeys = n.Spec.Chain.Adapter == "cosmos" && n.Spec.Stake.Amount != ""
	if !o.Named() && len(n.Spec.Workload.Names) > 0 && len(o.nodes) > 0 {
		o.set = NamePlaceholder
	}
	if !strings.Contains(o.set, NamePlaceholder) {
		return o
	}
	o.names, o.listed = slices.Clip(n.Spec.Workload.Names), len(n.Spec.Workload.Names)
	for _, e := range n.Status.Roster {
		if int(e.Ordinal) >= o.listed { // the status numbers unlisted validators after the listed ones
			o.names = append(o.names, e.Name)
		}
	}
	return o
}

// Cosmovisor returns spec.workload.cosmovisor; nil if it is absent.
func (o Order) Cosmovisor() *bool { return o.cosmovisor }

// Retired returns the retired validators. If a manifest has replaced the object and dropped
// spec.retired, the last accepted list applies.
func Retired(n *v1alpha1.ValidatorNetwork) []string {
	if n.Spec.Retired != nil {
		return n.Spec.Retired
	}
	return n.Status.Retired
}

// Named reports whether each validator has a name and a workload of its own.
func (o Order) Named() bool { return strings.Contains(o.set, NamePlaceholder) }

// Name returns a node's name from the spec, or its pod's name in a shared StatefulSet.
func (o Order) Name(ordinal int) string {
	if IsFurther(ordinal) {
		return o.furtherEntry(ordinal).Name
	}
	if !o.Named() {
		return PodName(o.set, ordinal)
	}
	if ordinal < 0 || ordinal >= len(o.names) {
		return strconv.Itoa(ordinal)
	}
	return o.names[ordinal]
}

// Title returns a node's name for a message, preceded by "validator", "node" or "follower" where needed.
func (o Order) Title(ordinal int) string {
	o.set = cmp.Or(o.set, "validator") // the CRD's default
	name := o.Name(ordinal)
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

// Ordinal is the inverse of Name.
func (o Order) Ordinal(name string) (ordinal int, ok bool) {
	ordinal, ok = o.validatorNamed(name)
	if i := slices.IndexFunc(o.further, func(n v1alpha1.NodeSpec) bool { return n.Name == name }); !ok && i >= 0 {
		return firstFurther + i, true
	}
	if follower, is := o.followerNamed(name); !ok && is {
		return follower, true
	}
	return ordinal, ok
}

func (o Order) validatorNamed(name string) (ordinal int, ok bool) {
	if !o.Named() {
		ordinal, ok = Ordinal(o.set, name)
		return ordinal, ok && !IsFurther(ordinal)
	}
	i := slices.Index(o.names, name)
	return i, i >= 0
}

// StatefulSet returns the name of the StatefulSet that runs a node; empty for any other workload.
func (o Order) StatefulSet(ordinal int) string { return o.Workload(ordinal).NameOf(StatefulSet) }

// Pod returns the name of a node's pod. If PodNameVaries, it returns the node's name, unless WithPods
// has set the pod.
func (o Order) Pod(ordinal int) string {
	switch w := o.Workload(ordinal); {
	case w.Kind == OperatorPod:
		return w.Name
	case w.Kind != StatefulSet:
		return cmp.Or(o.pods[ordinal], o.Name(ordinal))
	case o.Named(), IsFurther(ordinal):
		return PodName(o.StatefulSet(ordinal), int(o.Node(ordinal).Replica))
	}
	return PodName(o.set, ordinal)
}

// Expand replaces {name}, {pod}, {ordinal}, {id} and {namespace} in a template. {id} is the ordinal plus one
// in three digits (001 for ordinal 0), as in Pocket Network's LocalNet.
func (o Order) Expand(template string, ordinal int) string {
	// Every poll expands each endpoint, and a strings.Replacer is slow to build.
	parts := strings.Split(template, "{")
	for i, part := range parts[1:] {
		parts[i+1] = "{" + part
		if name, rest, closed := strings.Cut(part, "}"); closed {
			parts[i+1] = o.placeholder("{"+name+"}", ordinal) + rest
		}
	}
	return strings.Join(parts, "")
}

// placeholder returns the value of a placeholder. An unknown placeholder is returned unchanged.
func (o Order) placeholder(p string, ordinal int) string {
	switch p {
	case NamePlaceholder:
		return o.Name(ordinal)
	case "{pod}":
		if o.PodNameVaries(ordinal) {
			return o.Name(ordinal)
		}
		return o.Pod(ordinal)
	case "{ordinal}":
		return strconv.Itoa(ordinal)
	case "{id}":
		return fmt.Sprintf("%03d", ordinal+1)
	case "{namespace}":
		return o.namespace
	}
	return p
}

// Unlisted reports whether an ordinal is beyond spec.workload.names, such as that of a validator that remains
// only in status.roster.
func (o Order) Unlisted(ordinal int) bool { return ordinal >= o.end() }

// end is the ordinal after the last one that the network describes.
func (o Order) end() int {
	if o.Named() {
		return o.listed
	}
	return firstFurther
}

// IsRetired reports whether a validator is retired.
func (o Order) IsRetired(ordinal int) bool { return slices.Contains(o.retired, o.Name(ordinal)) }

// Retiring returns the order with these validators retired, too. It refuses an unknown name.
func (o Order) Retiring(names []string) (Order, error) {
	o.retired = slices.Clone(o.retired)
	for _, name := range names {
		if _, ok := o.validatorNamed(name); !ok {
			return o, cmp.Or(o.RefuseFurther(name), o.unknown(name))
		}
		if !slices.Contains(o.retired, name) {
			o.retired = append(o.retired, name)
		}
	}
	return o, nil
}

func (o Order) unknown(name string) error {
	valid := "valid names are " + PodName(o.set, o.first) + ", " + PodName(o.set, o.first+1) + " and so on"
	if o.Named() {
		valid = "valid names are " + strings.Join(o.names[:min(len(o.names), maxNamed)], ", ")
		if more := len(o.names) - maxNamed; more > 0 {
			valid += fmt.Sprintf(" and %d more", more)
		}
	}
	return fault.New(fault.Config, "unknown validator %s: %s", strconv.QuoteToASCII(name), valid)
}

// maxNamed is how many names an error lists.
const maxNamed = 20

// RetiredNames returns the retired validators that are still listed.
func (o Order) RetiredNames() []string {
	return slices.DeleteFunc(slices.Clone(o.retired), func(name string) bool {
		ordinal, ok := o.Ordinal(name)
		return !ok || o.Unlisted(ordinal)
	})
}

// Clearing returns a copy of the order in which these validators are no longer retired, and so may join again.
func (o Order) Clearing(names []string) Order {
	o.retired = slices.DeleteFunc(slices.Clone(o.retired), func(name string) bool { return slices.Contains(names, name) })
	return o
}

// Returning returns the order in which these validators are members again.
func (o Order) Returning(names []string) Order {
	o = o.Clearing(names)
	if o.HasMembers() {
		o.members = slices.Concat(o.members, names)
	}
	return o
}
