package step

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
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

func TestOnlyAHaltedChainLetsARunRestorePodsBeforeAnUpgrade(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		op                   operation.Name
		pods                 int
		isReached, mustYield bool
	}{
		"a member is missing at the height":     {operation.ScaleUp, 3, true, false},
		"a member is missing before the height": {operation.ScaleUp, 3, false, true},
		"every member has its pod":              {operation.ScaleUp, 4, true, true},
		"the run starts no pod":                 {operation.ScaleDown, 3, true, true},
	} {
		n := &v1alpha1.ValidatorNetwork{}
		n.Spec.Workload.StatefulSet, n.Spec.Upgrades = "validator", []v1alpha1.UpgradeSpec{{Name: "v2"}}
		n.Status.LastOperation = &v1alpha1.Operation{Validators: 4}
		states := &workload.NodeStates{Layout: roster.LayoutOf(n), ByOrdinal: map[int]workload.NodeState{}}
		for ordinal := range 4 {
			n.Status.Roster = append(n.Status.Roster, v1alpha1.RosterEntry{Ordinal: int32(ordinal), State: "Bonded", Power: 1})
			states.ByOrdinal[ordinal] = workload.NodeState{ExpectsPod: ordinal < c.pods}
		}
		list := func(context.Context) (*workload.NodeStates, error) { return states, nil }
		upgrade := nearUpgrade{chain.Upgrade{Name: "v2"}, c.isReached}
		require.Equal(t, c.mustYield, needsLock(t.Context(), list, n, operation.Get(c.op), upgrade), name)
	}
}
