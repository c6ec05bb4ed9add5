package step

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
)

// upgradingChain is at height 1000, and produces a block each second.
type upgradingChain struct {
	chain.Adapter
	chain.UpgradePlanReporter
	plan chain.Upgrade
}

func (upgradingChain) Endpoints() []chain.Endpoint { return []chain.Endpoint{"one"} }

func (upgradingChain) Node(context.Context, chain.Endpoint) (chain.Node, error) {
	return chain.Node{Height: 1000, BlockTime: time.Now()}, nil
}

func (upgradingChain) Commits(_ context.Context, _ chain.Endpoint, from, to int64) (all []chain.Commit, _ error) {
	for h := from; h <= to; h++ {
		all = append(all, chain.Commit{Height: h, Time: time.Unix(h, 0)})
	}
	return all, nil
}

func (c upgradingChain) PlannedUpgradeAt(context.Context, chain.Endpoint) (chain.Upgrade, error) {
	return c.plan, nil
}

func TestARunYieldsToTheEarliestUpgradeWhenItIsNear(t *testing.T) {
	t.Parallel()
	planned := chain.Upgrade{Name: "planned", Height: 1050}
	for name, c := range map[string]struct {
		plan       chain.Upgrade
		haltHeight int64
		want       string // empty if no upgrade is due
	}{
		"no height":                     {},
		"a plan":                        {plan: planned, want: "planned"},
		"a plan that the spec lacks":    {plan: chain.Upgrade{Name: "other", Height: 1050}},
		"a halt height that has passed": {haltHeight: 999},
		"a halt height that is reached": {haltHeight: 1000, want: "halt"},
		"a halt height in two minutes":  {haltHeight: 1120, want: "halt"},
		"a later halt height":           {haltHeight: 1121},
		"a halt height before the plan": {planned, 1049, "halt"},
		"a halt height at the plan":     {planned, 1050, "planned"},
		"a halt height after the plan":  {planned, 5000, "planned"},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := &v1alpha1.ValidatorNetwork{}
			n.Spec.Upgrades = []v1alpha1.UpgradeSpec{{Name: "planned"}, {Name: "halt", HaltHeight: c.haltHeight}}
			u, due := dueUpgrade(t.Context(), upgradingChain{plan: c.plan}, n)
			require.Equal(t, c.want != "", due, name)
			if due {
				require.Equal(t, c.want, u.Name, name)
			}
		})
	}
}
