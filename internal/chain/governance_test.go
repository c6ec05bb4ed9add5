package chain_test

import (
	"math/big"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// The comparisons at each limit are those of x/gov's tally.
func TestWhichPowerPassesAVoteAlone(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ quorum, threshold, veto, least int64 }{
		"the others must be unable to veto": {334, 500, 334, 666},
		"the quorum must be reached":        {800, 500, 334, 800},
		"the threshold must be exceeded":    {334, 750, 334, 751},
	} {
		rules := chain.VoteRules{Quorum: big.NewRat(c.quorum, 1000), Threshold: big.NewRat(c.threshold, 1000), Veto: big.NewRat(c.veto, 1000)}
		assert.True(t, rules.GuaranteesPassage(c.least, 1000), name)
		assert.False(t, rules.GuaranteesPassage(c.least-1, 1000), name)
		assert.False(t, rules.GuaranteesPassage(0, 0), name)
	}
}
