package gate

import (
	"context"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// fakeSlashing answers every query of x/slashing with its error, or else with 40 blocks.
type fakeSlashing struct {
	chain.Adapter
	err error
}

func (f fakeSlashing) MissableBlocks(context.Context, chain.Identity) (int64, error) {
	return 40, f.err
}

func TestAnUnknownJailBudgetSilencesNoValidator(t *testing.T) {
	t.Parallel()
	timeout, unsupported := fault.New(fault.Transient, "no response"), fault.New(fault.Chain, "unknown query path")
	for name, c := range map[string]struct {
		err    error
		vote   chain.Vote
		blocks int64
		code   fault.Code
	}{
		"the chain answers":           {vote: chain.VoteForBlock, blocks: 40},
		"no node answers":             {err: timeout, vote: chain.VoteForBlock, blocks: -1, code: fault.Transient},
		"the validator is silent":     {err: timeout, vote: chain.VoteAbsent, blocks: -1},
		"the chain has no x/slashing": {err: unsupported, vote: chain.VoteForBlock, blocks: -1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &step.Session{Log: slog.New(slog.DiscardHandler), Collector: census.Collector{Adapter: fakeSlashing{err: c.err}}}
			found := &census.Census{Commits: []chain.Commit{{Votes: map[string]chain.Vote{"A": c.vote}}}}
			blocks, err := JailBudget(t.Context(), s, found, &census.Validator{Identity: chain.Identity{Address: "A"}, SetEntry: &chain.SetMember{}})
			require.Equal(t, c.code, fault.CodeOf(err))
			require.Equal(t, c.blocks, blocks)
		})
	}
}
