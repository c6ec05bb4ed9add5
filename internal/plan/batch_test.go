package plan_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

func rollOf(t *testing.T, n *v1alpha1.ValidatorNetwork, f facts, atOnce operation.RestartLimit) *plan.Plan {
	t.Helper()
	p, err := plan.MakeRoll(n, f.serving().Census, plan.RollingRestart{Ordinals: first(t, len(f.Validators))}, plan.Batcher{AtOnce: atOnce})
	require.NoError(t, err)
	return p
}

func TestTheBatchesOfARoll(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		zones   string
		network *v1alpha1.ValidatorNetwork
		atOnce  operation.RestartLimit
		want    string
	}{
		"13 validators take five batches":    {"?????????????", network(), operation.AutoRestartLimit, "0|1 10 11|2 3 12|4 5 6|7 8 9"},
		"zone by zone":                       {"abcdabcdabcda", network(), operation.AutoRestartLimit, "0|4 8 12|1 5 9|2 6 10|3 7 11"},
		"remainders share a batch":           {"aaabbbbcccddd", network(), operation.AutoRestartLimit, "0|7 8 9|10 11 12|3 4 5|1 2 6"},
		"a number keeps the order":           {"abcdabcdabcda", network(), 3, "0|1 2 3|4 5 6|7 8 9|10 11 12"},
		"four validators go one at a time":   {"abcd", network(), operation.AutoRestartLimit, "0|1|2|3"},
		"without a fault budget":             {"abcdabc", network(budget(0)), operation.AutoRestartLimit, "0|1 5|2 6|3 4"},
		"a zone must still be able to fail":  {"abcdefgabcdef", network(survive(v1alpha1.DomainZone)), operation.AutoRestartLimit, "0|1 8|2 9|3 10|4 11|5 12|6 7"},
		"one at a time if no zone can, then": {"abcdabcdab", network(survive(v1alpha1.DomainZone)), 9, "0|1|2|3|4|5|6|7|8|9"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, c.want, batches(rollOf(t, c.network, running(len(c.zones)).placed(c.zones), c.atOnce)))
		})
	}
}

func TestAutomaticBatchesAreLargestAndKeepTheFaultBudget(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(44, 3))
	for range 200 {
		f := running(0)
		var zones strings.Builder
		for o := range 8 + r.IntN(20) {
			f.add(o, chain.Bonded).in(o, 50+r.Int64N(100))
			zones.WriteByte("abcde?"[r.IntN(6)])
		}
		p, restarted := rollOf(t, network(), f.placed(zones.String()), operation.AutoRestartLimit), 0
		require.Len(t, p.Batches[0].Ordinals, 1)
		require.GreaterOrEqual(t, len(p.Batches[1].Ordinals), len(rollOf(t, network(), f, 1000).Batches[1].Ordinals))
		for _, b := range p.Batches {
			down, strongest := map[int]bool{}, int64(0)
			for _, o := range b.Ordinals {
				down[o] = true
				restarted++
			}
			for _, v := range f.Validators {
				if !down[v.Ordinal] && len(b.Ordinals) > 1 {
					strongest = max(strongest, v.Power())
				}
			}
			require.Greater(t, 3*(b.During.Live-strongest), 2*b.During.Total, batches(p))
		}
		require.Len(t, f.Validators, restarted)
	}
}

func TestThePlanHasSingleRestartsWhileDataMightBeLost(t *testing.T) {
	t.Parallel()
	pace := plan.Batcher{AtOnce: 2, MayLoseData: func(*census.Census, int) bool { return true }}
	p, err := plan.MakeRoll(network(budget(0)), running(7).serving().Census, plan.RollingRestart{Ordinals: first(t, 7)}, pace)
	require.NoError(t, err)
	require.Len(t, p.Batches, 7)
	require.Contains(t, p.Warnings[0].String(), "one at a time")
}
