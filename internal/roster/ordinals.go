package roster

import "slices"

// Ordinals is a set of nodes in ascending order. An ordinal is a node's numeric ID; see Order.
type Ordinals []int

// Has reports whether the set contains a validator.
func (s Ordinals) Has(ordinal int) bool {
	_, ok := slices.BinarySearch(s, ordinal)
	return ok
}

// Below returns the ordinals that are lower than the given ordinal.
func (s Ordinals) Below(ordinal int) Ordinals {
	i, _ := slices.BinarySearch(s, ordinal)
	return s[:i]
}

// And returns the union of two sets.
func (s Ordinals) And(other Ordinals) Ordinals {
	all := slices.Concat(s, other)
	slices.Sort(all)
	return slices.Compact(all)
}

// Without returns the ordinals that are not in the other set.
func (s Ordinals) Without(other Ordinals) Ordinals {
	return slices.DeleteFunc(slices.Clone(s), other.Has)
}
