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
// pod's ordinal in the shared StatefulSet. Validators join the network in that order. All other chain nodes are called
// auxiliary nodes, and have very high ordinals. They are followers (non-validators, such as sentries), and redundant
// nodes that share a validator's remote signer.
type Layout struct {
	statefulSetPattern  string // spec.workload.statefulSet
	namespace           string
	networkMeta         *metav1.ObjectMeta // the ValidatorNetwork's metadata, for suggested commands
	names               []string           // the validators' names, by ordinal; nil if they share one StatefulSet
	listedCount         int                // how many names come from the spec; the rest are only in status.roster
	retired             []string           // validators that a user has removed by name
	members             []string           // validators that the last scaling operation chose to stake
	preferredCandidates []string           // validators that are added first when the validator count rises
	keys                v1alpha1.KeysSpec
	nodes               []v1alpha1.NodeSpec
	redundantNodes      []v1alpha1.NodeSpec // redundant nodes that share a validator's remote signer (signsFor)
	followers           []v1alpha1.FollowerSpec
	pods                map[int]string // the current pod of each node whose pod name varies; see WithPods
	firstOrdinal        int            // lowest ordinal of the shared StatefulSet
	cosmovisor          *bool
	placement           *placement // nil unless the network spans several clusters
	// canGenerateKeys is true if the plugin can generate a validator's keys for the chain.
	canGenerateKeys bool
}

// LayoutOf returns the layout of a network. It assumes that pod ordinals start at 0; see WithFirstOrdinal.
func LayoutOf(vnet *v1alpha1.ValidatorNetwork) Layout {
	layout := Layout{
		statefulSetPattern: vnet.Spec.Workload.StatefulSet,
		namespace:          vnet.Namespace,
		networkMeta:        &vnet.ObjectMeta,
		retired:            RetiredNames(vnet),
		keys:               vnet.Spec.Keys,
		nodes:              vnet.Spec.Workload.Nodes,
	}.withMembers(vnet)
	layout.cosmovisor = vnet.Spec.Workload.Cosmovisor
	layout.redundantNodes = redundantNodeEntries(layout.nodes)
	layout.placement = placementOf(vnet)
	layout.followers = vnet.Spec.Workload.Followers
	layout.canGenerateKeys = vnet.Spec.Chain.Adapter == "cosmos" && vnet.Spec.Stake.Amount != ""
	if !layout.HasNamedValidators() && len(vnet.Spec.Workload.Names) > 0 && len(layout.nodes) > 0 {
		// The spec lists validators by name and has per-node settings, so each StatefulSet defaults to its validator's name.
		layout.statefulSetPattern = NamePlaceholder
	}
	if !strings.Contains(layout.statefulSetPattern, NamePlaceholder) {
		return layout
	}
	layout.names, layout.listedCount = slices.Clip(vnet.Spec.Workload.Names), len(vnet.Spec.Workload.Names)
	for _, entry := range vnet.Status.Roster {
		if int(entry.Ordinal) >= layout.listedCount {
			// A validator that was removed from the spec has an ordinal after the listed validators.
			layout.names = append(layout.names, entry.Name)
		}
	}
	return layout
}

// Cosmovisor returns spec.workload.cosmovisor; nil if it is absent.
func (l Layout) Cosmovisor() *bool { return l.cosmovisor }

// RetiredNames returns the retired validators: those that a user has removed by name, and that must stay out of the
// network. The list is spec.retired. Applying a manifest that lacks spec.retired can erase that field, so
// status.retired has a copy, which is used if the field is absent.
func RetiredNames(vnet *v1alpha1.ValidatorNetwork) []string {
	if vnet.Spec.Retired != nil {
		return vnet.Spec.Retired
	}
	return vnet.Status.Retired
}

// HasNamedValidators reports whether each validator has a name and a workload of its own.
func (l Layout) HasNamedValidators() bool {
	return strings.Contains(l.statefulSetPattern, NamePlaceholder)
}

// Name returns a node's name from the spec, or its pod's name in a shared StatefulSet.
func (l Layout) Name(ordinal int) string {
	if IsAuxiliary(ordinal) {
		return l.auxiliaryEntry(ordinal).Name
	}
	if !l.HasNamedValidators() {
		return PodName(l.statefulSetPattern, ordinal)
	}
	if ordinal < 0 || ordinal >= len(l.names) {
		return strconv.Itoa(ordinal)
	}
	return l.names[ordinal]
}

// DisplayName returns a node's name for a message, preceded by "validator", "node" or "follower" where needed.
func (l Layout) DisplayName(ordinal int) string {
	l.statefulSetPattern = cmp.Or(l.statefulSetPattern, "validator") // the CRD's default
	name := l.Name(ordinal)
	if IsFollower(ordinal) {
		return "follower " + name
	}
	if IsAuxiliary(ordinal) {
		return "node " + name
	}
	if strings.HasPrefix(name, "validator") {
		return name
	}
	return "validator " + name
}

// Ordinal returns the ordinal of the chain node with the given name.
func (l Layout) Ordinal(name string) (ordinal int, ok bool) {
	ordinal, ok = l.validatorNamed(name)
	if i := slices.IndexFunc(l.redundantNodes, func(n v1alpha1.NodeSpec) bool { return n.Name == name }); !ok && i >= 0 {
		return firstAuxiliary + i, true
	}
	if follower, isFollower := l.followerNamed(name); !ok && isFollower {
		return follower, true
	}
	return ordinal, ok
}

func (l Layout) validatorNamed(name string) (ordinal int, ok bool) {
	if !l.HasNamedValidators() {
		ordinal, ok = PodOrdinal(l.statefulSetPattern, name)
		return ordinal, ok && !IsAuxiliary(ordinal)
	}
	i := slices.Index(l.names, name)
	return i, i >= 0
}

// StatefulSetName returns the name of the StatefulSet that runs a node; empty for any other workload.
func (l Layout) StatefulSetName(ordinal int) string {
	return l.Workload(ordinal).NameIfKind(StatefulSet)
}

// PodName returns the name of a node's pod. A Deployment or a label selector has no fixed pod name. For such a node,
// it returns the name that WithPods has set, or else the node's name.
func (l Layout) PodName(ordinal int) string {
	switch w := l.Workload(ordinal); {
	case w.Kind == OperatorPod:
		return w.Name
	case w.Kind != StatefulSet:
		return cmp.Or(l.pods[ordinal], l.Name(ordinal))
	case l.HasNamedValidators(), IsAuxiliary(ordinal):
		return PodName(l.StatefulSetName(ordinal), int(l.NodeSpec(ordinal).Replica))
	}
	return PodName(l.statefulSetPattern, ordinal)
}

// ExpandPlaceholders replaces {name}, {pod}, {ordinal}, {id} and {namespace} in a pattern. {id} is the ordinal plus one
// in three digits (001 for ordinal 0), as in Pocket Network's LocalNet.
func (l Layout) ExpandPlaceholders(pattern string, ordinal int) string {
	// This runs for each RPC endpoint on every poll, so it avoids strings.Replacer, which is slow to build.
	parts := strings.Split(pattern, "{")
	for i, part := range parts[1:] {
		parts[i+1] = "{" + part
		if name, rest, closed := strings.Cut(part, "}"); closed {
			parts[i+1] = l.placeholderValue("{"+name+"}", ordinal) + rest
		}
	}
	return strings.Join(parts, "")
}

// placeholderValue returns the value of a placeholder. An unknown placeholder is returned unchanged.
func (l Layout) placeholderValue(token string, ordinal int) string {
	switch token {
	case NamePlaceholder:
		return l.Name(ordinal)
	case "{pod}":
		if l.PodNameVaries(ordinal) {
			return l.Name(ordinal)
		}
		return l.PodName(ordinal)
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
func (l Layout) IsUnlisted(ordinal int) bool { return ordinal >= l.endOrdinal() }

// endOrdinal returns the first ordinal after the validators that the spec allows.
func (l Layout) endOrdinal() int {
	if l.HasNamedValidators() {
		return l.listedCount
	}
	return firstAuxiliary
}

// IsRetired reports whether a user has removed a validator by name; see RetiredNames.
func (l Layout) IsRetired(ordinal int) bool { return slices.Contains(l.retired, l.Name(ordinal)) }

// WithRetired returns a copy of the layout in which the named validators are retired too. It returns an error for an
// unknown name.
func (l Layout) WithRetired(names []string) (Layout, error) {
	l.retired = slices.Clone(l.retired)
	for _, name := range names {
		if _, ok := l.validatorNamed(name); !ok {
			return l, cmp.Or(l.RequireNotAuxiliary(name), l.unknownValidatorError(name))
		}
		if !slices.Contains(l.retired, name) {
			l.retired = append(l.retired, name)
		}
	}
	return l, nil
}

func (l Layout) unknownValidatorError(name string) error {
	valid := "valid names are " + PodName(l.statefulSetPattern, l.firstOrdinal) + ", " + PodName(l.statefulSetPattern, l.firstOrdinal+1) + " and so on"
	if l.HasNamedValidators() {
		valid = "valid names are " + strings.Join(l.names[:min(len(l.names), maxNamesInError)], ", ")
		if more := len(l.names) - maxNamesInError; more > 0 {
			valid += fmt.Sprintf(" and %d more", more)
		}
	}
	return fault.New(fault.Config, "unknown validator %s: %s", strconv.QuoteToASCII(name), valid)
}

// maxNamesInError is how many names an error lists.
const maxNamesInError = 20

// ListedRetiredNames returns the retired validators that the spec still describes.
func (l Layout) ListedRetiredNames() []string {
	return slices.DeleteFunc(slices.Clone(l.retired), func(name string) bool {
		ordinal, ok := l.Ordinal(name)
		return !ok || l.IsUnlisted(ordinal)
	})
}

// WithRetirementCleared returns a copy of the layout in which the named validators are no longer retired. They can then
// join again when the validator count rises.
func (l Layout) WithRetirementCleared(names []string) Layout {
	l.retired = slices.DeleteFunc(slices.Clone(l.retired), func(name string) bool { return slices.Contains(names, name) })
	return l
}

// WithReinstated is like WithRetirementCleared, but also makes the named validators members again, so that they should
// be staked now.
func (l Layout) WithReinstated(names []string) Layout {
	l = l.WithRetirementCleared(names)
	if l.HasMembers() {
		l.members = slices.Concat(l.members, names)
	}
	return l
}
