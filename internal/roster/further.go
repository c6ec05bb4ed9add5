package roster

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
)

// A "further node" is any node other than a validator's primary node. It is either a redundant node that
// shares a validator's remote signer (an entry of spec.workload.nodes with signsFor), or a follower, which
// signs nothing. It has an ordinal, the numeric ID that an Order gives each node, so that the same code can
// restart it. It does not count as a validator, and has no key, stake or entry in status.roster.

// firstFurther is the ordinal of the first further node. No StatefulSet has such an ordinal in practice.
const firstFurther = 1_000_000_000

// IsFurther reports whether an ordinal is that of a further node.
func IsFurther(ordinal int) bool { return ordinal >= firstFurther }

func furtherEntries(nodes []v1alpha1.NodeSpec) (further []v1alpha1.NodeSpec) {
	for _, n := range nodes {
		if n.SignsFor != "" {
			further = append(further, n)
		}
	}
	return further
}

// furtherEntry returns the entry of a further node; the zero value if the spec no longer has it.
func (o Order) furtherEntry(ordinal int) v1alpha1.NodeSpec {
	if IsFollower(ordinal) {
		return o.followerEntry(ordinal)
	}
	if i := ordinal - firstFurther; i < len(o.further) {
		return o.further[i]
	}
	return v1alpha1.NodeSpec{}
}

// Further returns all further nodes.
func (o Order) Further() (all Ordinals) {
	for i := range o.further {
		all = append(all, firstFurther+i)
	}
	return append(all, o.Followers()...)
}

// ValidatorOf returns the validator for which a node signs; -1 for a follower, or if its entry names none.
func (o Order) ValidatorOf(ordinal int) int {
	if !IsFurther(ordinal) {
		return ordinal
	}
	if validator, ok := o.validatorNamed(o.furtherEntry(ordinal).SignsFor); ok {
		return validator
	}
	return -1
}

// ValidatorsOf returns the validators for which the given nodes sign.
func (o Order) ValidatorsOf(nodes Ordinals) Ordinals {
	nodes = WithoutFollowers(nodes)
	if len(o.further) == 0 {
		return nodes
	}
	validators := make(Ordinals, len(nodes))
	for i, node := range nodes {
		validators[i] = o.ValidatorOf(node)
	}
	return validators.And(nil)
}

// NodesOf returns all nodes of the given validators.
func (o Order) NodesOf(validators Ordinals) Ordinals {
	redundant := slices.DeleteFunc(o.Further(), func(node int) bool {
		return IsFollower(node) || !validators.Has(o.ValidatorOf(node))
	})
	return append(slices.Clip(validators), redundant...)
}

// Siblings returns the other nodes that share a node's remote signer.
func (o Order) Siblings(ordinal int) Ordinals {
	if len(o.further) == 0 || IsFollower(ordinal) {
		return nil
	}
	return o.NodesOf(Ordinals{o.ValidatorOf(ordinal)}).Without(Ordinals{ordinal})
}

// SharesSigner reports whether a node is one of several that sign for its validator.
func (o Order) SharesSigner(ordinal int) bool { return len(o.Siblings(ordinal)) > 0 }

// CheckFurther returns a fault.Config error if an entry with signsFor, or a follower, is invalid.
func (o Order) CheckFurther() error {
	for _, n := range o.further {
		_, isValidator := o.validatorNamed(n.Name)
		_, known := o.validatorNamed(n.SignsFor)
		var why string
		switch {
		case isValidator:
			why = "a validator has the name " + n.Name
		case !known:
			why = "the network has no such validator"
		case n.StatefulSet == o.set && !o.Named():
			why = "each pod of StatefulSet " + o.set + " is a validator"
		default:
			continue
		}
		return fault.New(fault.Config, "entry %s of spec.workload.nodes cannot sign for %s", n.Name, n.SignsFor).Because("%s", why).
			Hint("correct or remove the entry: %s", edit.Network(o.object))
	}
	return o.checkFollowers()
}

// RefuseFurther returns a fault.Config error if name is that of a further node. Use it where a validator is
// required.
func (o Order) RefuseFurther(name string) error {
	ordinal, _ := o.Ordinal(name)
	if IsFollower(ordinal) {
		return fault.New(fault.Config, "%s is a follower, and is never staked", name).
			Hint("name a validator; to stop managing the follower, remove it from spec.workload.followers: %s", edit.Network(o.object))
	}
	if IsFurther(ordinal) {
		validator := o.Node(ordinal).SignsFor
		return fault.New(fault.Config, "%s is a further node of %s, and has no stake of its own", name, validator).Hint("name the validator instead: %s", validator)
	}
	return nil
}
