package upgrade

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/haltheight"
)

// fakeWitness has executed the blocks up to a height.
type fakeWitness struct {
	chain.Adapter
	chain.Inspector
	height int64
}

func (w fakeWitness) Node(context.Context, chain.Endpoint) (chain.Node, error) {
	return chain.Node{Height: w.height}, nil
}

func (w fakeWitness) Inspect(context.Context, chain.Endpoint) (chain.NodeInspection, error) {
	return chain.NodeInspection{Height: w.height}, nil
}

func TestWhenAWitnessReportsThePlan(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		own, witness, haltHeight int64
		outside                  bool
	}{
		"the network's node is down":       {witness: 400, outside: true},
		"it is far behind":                 {own: 300, witness: 400, outside: true},
		"it is only a moment behind":       {own: 398, witness: 400},
		"the witness is behind the status": {witness: 100},
		"a halt height is ahead":           {witness: 400, haltHeight: 450, outside: true},
		"the chain is past a halt height":  {witness: 460, haltHeight: 450},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &step.Session{Collector: census.Collector{
				Network: &v1alpha1.ValidatorNetwork{Status: v1alpha1.ValidatorNetworkStatus{Height: 300}},
				Adapter: fakeWitness{height: c.witness}, Witnesses: []census.Witness{{Number: 1, Endpoint: "http://witness"}},
			}}
			f := &Observation{Head: c.own, session: s, planSource: fakeUpgrader{plan: v2}}
			if c.haltHeight > 0 {
				f.planSource = haltheight.Source{
					UpgradePlanReporter: f.planSource, Nodes: s.Adapter, Entries: []v1alpha1.UpgradeSpec{{Name: "halt", HaltHeight: c.haltHeight}},
				}
			}
			require.NoError(t, f.consultExternalNodes(t.Context()))
			require.Equal(t, c.outside, f.FromExternalNode)
			require.Equal(t, c.outside, f.Planned.Height > 0)
		})
	}
}
