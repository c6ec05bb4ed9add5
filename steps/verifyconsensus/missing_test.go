package verifyconsensus

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestAProofRestsOnTheLatestCommits(t *testing.T) {
	t.Parallel()
	const required = 3
	for _, c := range []struct {
		desired, member bool
		commits         string // oldest first: s signed, m missed, - not in the set
		lacks           string
		blocks          int
	}{
		{desired: true, member: true, commits: "--sss"},
		{desired: true, member: true, commits: "ssmss", lacks: "to sign 3 blocks in a row (2 so far)", blocks: 1},
		{desired: true, member: true, commits: "-----", lacks: "to sign 3 blocks in a row (0 so far)", blocks: 3},
		{desired: true, commits: "sssss", lacks: "to join the consensus set (Bonded)", blocks: 5},
		{commits: "ss---"},
		{commits: "ssm--", lacks: "to stay out of the consensus set for 3 blocks (2 so far)", blocks: 1},
		{member: true, commits: "-----", lacks: "to leave the consensus set", blocks: 5},
	} {
		found, v := &census.Census{}, &census.Validator{Identity: chain.Identity{Address: "A"}, StakingRecord: chain.StakingRecord{Status: chain.Bonded}}
		for _, vote := range c.commits {
			votes := map[rune]map[string]chain.Vote{'s': {"A": chain.VoteForBlock}, 'm': {"A": chain.VoteAbsent}}[vote]
			found.Commits = append(found.Commits, chain.Commit{Votes: votes})
		}
		var desired roster.Ordinals
		if c.desired {
			desired = roster.Ordinals{0}
		}
		if c.member {
			v.SetEntry = &chain.SetMember{Address: "A", Power: 1}
		}
		lacks, blocks := remainingRequirement(found, v, desired, required)
		require.Equal(t, c.lacks, lacks, "%+v", c)
		require.Equal(t, c.blocks, blocks, "%+v", c)
	}
}
