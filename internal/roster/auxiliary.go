package roster

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
)

// Each validator has one primary chain node. This file handles all other chain nodes, called auxiliary nodes. There are
// two kinds. A redundant node is an additional node of a validator that uses the same remote signer. Its entry in
// spec.workload.nodes names that validator in signsFor. A follower, such as a sentry, signs nothing.
//
// A Layout identifies every chain node by a number, its ordinal. Auxiliary nodes have ordinals too, so that the same
// code can restart them. They do not count as validators, and have no key, stake or entry in status.roster.

// firstAuxiliary is the ordinal of the first auxiliary node. It is far above the pod ordinals of any real
// StatefulSet.
const firstAuxiliary = 1_000_000_000

// IsAuxiliary reports whether an ordinal belongs to a redundant node or a follower.
func IsAuxiliary(ordinal int) bool { return ordinal >= firstAuxiliary }

func redundantNodeEntries(nodes []v1alpha1.NodeSpec) (redundant []v1alpha1.NodeSpec) {
	for _, node := range nodes {
		if node.SignsFor != "" {
			redundant = append(redundant, node)
		}
	}
	return redundant
}

// auxiliaryEntry returns the spec entry of an auxiliary node; the zero value if the spec no longer has that entry.
func (l Layout) auxiliaryEntry(ordinal int) v1alpha1.NodeSpec {
	if IsFollower(ordinal) {
		return l.followerEntry(ordinal)
	}
	if i := ordinal - firstAuxiliary; i < len(l.redundantNodes) {
		return l.redundantNodes[i]
	}
	return v1alpha1.NodeSpec{}
}

// AuxiliaryNodes returns the redundant nodes, followed by the followers.
func (l Layout) AuxiliaryNodes() (all Ordinals) {
	for i := range l.redundantNodes {
		all = append(all, firstAuxiliary+i)
	}
	return append(all, l.Followers()...)
}

// ValidatorOf returns the validator for which a chain node signs. It returns -1 for a follower, and for a redundant
// node whose signsFor names no validator.
func (l Layout) ValidatorOf(ordinal int) int {
	if !IsAuxiliary(ordinal) {
		return ordinal
	}
	if validator, ok := l.validatorNamed(l.auxiliaryEntry(ordinal).SignsFor); ok {
		return validator
	}
	return -1
}

// ValidatorsOf returns the validators for which the given nodes sign.
func (l Layout) ValidatorsOf(nodes Ordinals) Ordinals {
	nodes = WithoutFollowers(nodes)
	if len(l.redundantNodes) == 0 {
		return nodes
	}
	validators := make(Ordinals, len(nodes))
	for i, node := range nodes {
		validators[i] = l.ValidatorOf(node)
	}
	return validators.Union(nil) // sorts, and removes duplicates
}

// NodesOf returns the primary and the redundant nodes of the given validators. A primary node has the ordinal of its
// validator.
func (l Layout) NodesOf(validators Ordinals) Ordinals {
	redundant := slices.DeleteFunc(l.AuxiliaryNodes(), func(node int) bool {
		return IsFollower(node) || !validators.Has(l.ValidatorOf(node))
	})
	return append(slices.Clip(validators), redundant...)
}

// NodesSharingSignerWith returns the other nodes that share a node's remote signer.
func (l Layout) NodesSharingSignerWith(ordinal int) Ordinals {
	if len(l.redundantNodes) == 0 || IsFollower(ordinal) {
		return nil
	}
	return l.NodesOf(Ordinals{l.ValidatorOf(ordinal)}).Without(Ordinals{ordinal})
}

// SharesSigner reports whether a node is one of several that sign for its validator.
func (l Layout) SharesSigner(ordinal int) bool { return len(l.NodesSharingSignerWith(ordinal)) > 0 }

// CheckAuxiliaryNodes returns a fault.Config error if an entry with signsFor, or a follower, is invalid.
func (l Layout) CheckAuxiliaryNodes() error {
	for _, node := range l.redundantNodes {
		_, isValidator := l.validatorNamed(node.Name)
		_, signsForKnownValidator := l.validatorNamed(node.SignsFor)
		var problem string
		switch {
		case isValidator:
			problem = "a validator has the name " + node.Name
		case !signsForKnownValidator:
			problem = "the network has no such validator"
		case node.StatefulSet == l.statefulSetPattern && !l.HasNamedValidators():
			problem = "each pod of StatefulSet " + l.statefulSetPattern + " is a validator"
		default:
			continue
		}
		return fault.New(fault.Config, "entry %s of spec.workload.nodes cannot sign for %s", node.Name, node.SignsFor).Because("%s", problem).
			WithAdvice("correct or remove the entry: %s", edit.Network(l.networkMeta))
	}
	return l.checkFollowers()
}

// RequireNotAuxiliary returns a fault.Config error if the name belongs to an auxiliary node. Use it where a user must
// name a validator.
func (l Layout) RequireNotAuxiliary(name string) error {
	ordinal, _ := l.Ordinal(name)
	if IsFollower(ordinal) {
		return fault.New(fault.Config, "%s is a follower, and is never staked", name).
			WithAdvice("name a validator; to stop managing the follower, remove it from spec.workload.followers: %s", edit.Network(l.networkMeta))
	}
	if IsAuxiliary(ordinal) {
		validator := l.NodeSpec(ordinal).SignsFor
		return fault.New(fault.Config, "%s is a further node of %s, and has no stake of its own", name, validator).
			WithAdvice("name the validator instead: %s", validator)
	}
	return nil
}
