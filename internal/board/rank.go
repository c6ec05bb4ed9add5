package board

import (
	"fmt"
	"slices"
	"strings"
)

// minExternalForRanks is the number of external validators (those that Rollcall does not manage) at which the page starts to show
// ranks. In a small validator set, a reader can tell a validator's rank from its share of the voting power, but in a large set that is
// not possible.
const minExternalForRanks = 20

// describeRanks describes the ranks of the managed validators in a large set. The rank matters because a full active set
// drops its weakest validator first.
func (s *signingStatus) describeRanks() string {
	var ranks []int
	var phrases []string
	set := s.census.ConsensusSet.Members
	for _, row := range s.rows {
		if row.Power == 0 {
			continue
		}
		rank := 1
		for _, other := range set {
			if other.Power > row.Power {
				rank++
			}
		}
		ranks = append(ranks, rank)
		phrases = append(phrases, fmt.Sprintf("%s ranks %d", row.Name, rank))
	}
	const maxNamed = 3
	switch {
	case s.ExternalCount < minExternalForRanks || len(ranks) == 0:
		return ""
	case len(ranks) > maxNamed:
		return fmt.Sprintf(" By voting power, the managed validators rank from %d to %d of %d.",
			slices.Min(ranks), slices.Max(ranks), len(set))
	}
	return fmt.Sprintf(" By voting power among %d, %s.", len(set), strings.Join(phrases, ", "))
}
