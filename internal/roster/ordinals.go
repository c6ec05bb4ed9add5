package roster

import "slices"

// Ordinals is a set of chain nodes, stored in ascending order.
type Ordinals []int

// Has reports whether the set contains an ordinal.
func (s Ordinals) Has(ordinal int) bool {
	_, ok := slices.BinarySearch(s, ordinal)
	return ok
}

// LowerThan returns the ordinals that are lower than the given ordinal.
func (s Ordinals) LowerThan(ordinal int) Ordinals {
	i, _ := slices.BinarySearch(s, ordinal)
	return s[:i]
}

// Union returns the union of two sets.
func (s Ordinals) Union(other Ordinals) Ordinals {
	all := slices.Concat(s, other)
	slices.Sort(all)
	return slices.Compact(all)
}

// Without returns the ordinals that are not in the other set.
func (s Ordinals) Without(other Ordinals) Ordinals {
	return slices.DeleteFunc(slices.Clone(s), other.Has)
}
