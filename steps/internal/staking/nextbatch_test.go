package staking

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestWhenTheNextBatchMayBeSent(t *testing.T) {
	t.Parallel()
	const start = steptest.StartHeight
	noQuorum := fault.New(fault.Refused, "no quorum")
	two := make([]census.Validator, 2)
	ready, refused := BatchChoice{Remaining: two, BatchSize: 1}, BatchChoice{Remaining: two, Refusal: noQuorum}
	halted := func(f *steptest.Fake) { f.LastBlock = start }
	idle := func(f *steptest.Fake) { f.LastBlock, f.IsIdle = start, true }
	down := func(f *steptest.Fake) { f.Validators[2].IsUnreachable = true }
	unready := func(f *steptest.Fake) { f.Validators[2].MakeUnready() }
	for name, c := range map[string]struct {
		livenessChanging []func(*steptest.Fake)
		first, then      BatchChoice // before and from the third block
		minHeight        int64       // of the census on which the result rests
		batch            int
		fails            string
	}{
		"no validator is left":         {livenessChanging: []func(*steptest.Fake){halted}},
		"a block proves the chain":     {first: ready, then: refused, batch: 1, minHeight: start + 1},
		"the previous batch joins":     {first: BatchChoice{Remaining: two, BatchSize: 1, WaitReason: "it"}, then: ready, batch: 1, minHeight: start + 3},
		"a refusal clears":             {first: refused, then: ready, batch: 1, minHeight: start + 3},
		"a refusal stays":              {first: refused, then: refused, fails: "no quorum", minHeight: start + 5},
		"a signing node is down":       {livenessChanging: []func(*steptest.Fake){down}, first: ready, then: ready, batch: 1, minHeight: start + 1 + lagBlocks},
		"the chain is halted":          {livenessChanging: []func(*steptest.Fake){halted}, first: ready, fails: "the chain is halted"},
		"the chain is idle":            {livenessChanging: []func(*steptest.Fake){idle, unready}, first: ready, batch: 1},
		"an idle chain lacks a member": {livenessChanging: []func(*steptest.Fake){idle, down}, first: ready, fails: "the chain is halted"},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			for _, change := range c.livenessChanging {
				change(f)
			}
			var height int64
			proven, settle := step.WaitLimit{Blocks: 20, MinDuration: 5 * time.Minute}, step.WaitLimit{Blocks: 5, MinDuration: time.Second}
			batch, err := NextBatch(t.Context(), f.Session(t), proven, settle, func(found *census.Census) (BatchChoice, error) {
				height = found.Height
				if height < start+3 {
					return c.first, nil
				}
				return c.then, nil
			})
			if c.fails == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, c.fails)
				require.True(t, fault.HasCode(err, fault.Refused), "%v", err)
			}
			require.Len(t, batch, c.batch)
			require.GreaterOrEqual(t, height, c.minHeight)
		})
	}
}

// unreachableEndpoint hides the nodes from the wait's own count of blocks. A census still reaches them.
type unreachableEndpoint struct{ chain.Adapter }

func (unreachableEndpoint) Endpoints() []chain.Endpoint { return []chain.Endpoint{"unreachable"} }

func (a unreachableEndpoint) Node(ctx context.Context, e chain.Endpoint) (chain.Node, error) {
	if e == "unreachable" {
		return chain.Node{}, fault.New(fault.Transient, "no response")
	}
	return a.Adapter.Node(ctx, e)
}

func TestTheHeightOfACensusSufficesToProveABlock(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "the wait counts no block", func(t *testing.T, f *steptest.Fake) {
		s, limit := f.Session(t), step.WaitLimit{MinDuration: time.Minute}
		s.Adapter = unreachableEndpoint{s.Adapter}
		batch, err := NextBatch(t.Context(), s, limit, limit, func(*census.Census) (BatchChoice, error) {
			return BatchChoice{Remaining: make([]census.Validator, 1), BatchSize: 1}, nil
		})
		require.NoError(t, err)
		require.Len(t, batch, 1)
	})
}

// censusWithLateMember has four live members. One signs every second commit, and has missed the last three.
func censusWithLateMember() *census.Census {
	c := &census.Census{Power: quorum.Power{Total: 4, Live: 4}}
	c.ConsensusSet.Members = []chain.SetMember{{Address: "late", Power: 1}, {Address: "punctual", Power: 3}}
	var commits []chain.Commit
	for height := range int64(census.HistoryWindow) {
		votes := map[string]chain.Vote{"late": chain.VoteAbsent, "punctual": chain.VoteForBlock}
		if height%2 == 0 && height < census.HistoryWindow-3 {
			votes["late"] = chain.VoteForBlock
		}
		commits = append(commits, chain.Commit{Height: height, Votes: votes})
	}
	c.SetHistory(commits)
	return c
}

func TestABatchIsLimitedToThePowerThatHasJustSigned(t *testing.T) {
	t.Parallel()
	noQuorum := fault.New(fault.Refused, "no quorum")
	for name, c := range map[string]struct{ withLate, withoutLate, want BatchChoice }{
		"a smaller batch":            {BatchChoice{BatchSize: 2}, BatchChoice{BatchSize: 1}, BatchChoice{BatchSize: 1}},
		"a shortfall is only a wait": {BatchChoice{BatchSize: 2}, BatchChoice{Refusal: noQuorum}, BatchChoice{Refusal: noQuorum, WaitReason: "the next votes of the validators that were late"}},
		"a refusal stays one":        {BatchChoice{Refusal: noQuorum}, BatchChoice{Refusal: noQuorum}, BatchChoice{Refusal: noQuorum}},
		"a wait keeps its cause":     {BatchChoice{WaitReason: "it"}, BatchChoice{Refusal: noQuorum}, BatchChoice{WaitReason: "it"}},
	} {
		p, err := chooseWithConfirmedPower(censusWithLateMember(), func(found *census.Census) (BatchChoice, error) {
			if found.Power.Live == found.Power.Total {
				return c.withLate, nil
			}
			return c.withoutLate, nil
		})
		require.NoError(t, err, name)
		require.Equal(t, c.want, p, name)
	}
}
