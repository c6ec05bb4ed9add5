package plan_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestOnlyAMoveThatStopsAVotingValidatorNeedsAMargin(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		facts   facts // all in cluster a
		to      string
		old     plan.PreviousSigner
		live    int64 // the signing power during the move
		refusal string
	}{
		"one of four":                   {facts: running(4), to: "b", old: plan.PreviousSigner{MissableBlocks: 100}, live: 3 * power},
		"a remote signer keeps signing": {facts: running(4), to: "b", old: plan.PreviousSigner{IsRemote: true, MissableBlocks: 100}, live: 4 * power},
		"one of three":                  {facts: running(3), to: "b", old: plan.PreviousSigner{MissableBlocks: 100}, refusal: "would halt the chain"},
		"close to jail":                 {facts: running(4), to: "b", old: plan.PreviousSigner{MissableBlocks: 1}, refusal: "would be jailed"},
		"close to jail, but silent":     {facts: running(4).silent(1), to: "b", old: plan.PreviousSigner{MissableBlocks: 1}, live: 3 * power},
		"already in the target cluster": {facts: running(3), to: "a", old: plan.PreviousSigner{MissableBlocks: 1}, live: 3 * power},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := network()
			n.Spec.Clusters = &v1alpha1.ClustersSpec{Default: "a"}
			c.facts.NodeStates.Layout = roster.LayoutOf(n)
			p, err := plan.MakeMove(n, c.facts.serving().Census, plan.KeyHandover{Ordinal: 1, ToCluster: c.to}, c.old)
			if c.refusal != "" {
				require.Equal(t, fault.Refused, fault.CodeOf(err))
				require.ErrorContains(t, err, c.refusal)
				return
			}
			require.NoError(t, err)
			require.Equal(t, "1", batches(p))
			require.Equal(t, c.live, p.Batches[0].During.Live)
		})
	}
}
