package membership

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
)

func TestAPodStopsOnlyAfterACommitWithoutItsValidator(t *testing.T) {
	t.Parallel()
	with, without := chain.Commit{Votes: map[string]chain.Vote{"OLD": chain.VoteForBlock}}, chain.Commit{}
	for name, c := range map[string]struct {
		member      *chain.SetMember
		last        chain.Commit
		isIdle      bool
		isDeparting bool
	}{
		"still in the set":          {member: &chain.SetMember{}, last: with, isDeparting: true},
		"no commit of the new set":  {last: with, isDeparting: true},
		"a commit of the new set":   {last: without},
		"the next block's set only": {last: with, isIdle: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			leaver := census.Validator{SetEntry: c.member, Identity: chain.Identity{Address: "OLD"}}
			leaver.StakingRecord.Status = chain.Unstaking
			observed := five(leaver)
			observed.NodeStates, observed.Commits, observed.UsesNextBlockSet = asked(5), []chain.Commit{with, c.last}, c.isIdle
			require.Equal(t, c.isDeparting, len(departingValidators(observed, first(t, 4))) == 1)
		})
	}
}
