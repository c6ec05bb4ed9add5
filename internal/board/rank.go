package board

import (
	"fmt"
	"slices"
	"strings"
)

// largeSet is the number of external validators from which a share alone no longer shows where a
// validator stands.
const largeSet = 20

// ranks states where the managed validators stand in a large set. The weakest member is the first
// to be displaced from a full set.
func (r *signers) ranks() string {
	var ranks []int
	var each []string
	set := r.census.Set.Members
	for _, m := range r.members {
		if m.Power == 0 {
			continue
		}
		rank := 1
		for _, other := range set {
			if other.Power > m.Power {
				rank++
			}
		}
		ranks, each = append(ranks, rank), append(each, fmt.Sprintf("%s ranks %d", m.Name, rank))
	}
	const few = 3
	switch {
	case r.External < largeSet || len(ranks) == 0:
		return ""
	case len(ranks) > few:
		return fmt.Sprintf(" By voting power, the managed validators rank from %d to %d of %d.", slices.Min(ranks), slices.Max(ranks), len(set))
	}
	return fmt.Sprintf(" By voting power among %d, %s.", len(set), strings.Join(each, ", "))
}
