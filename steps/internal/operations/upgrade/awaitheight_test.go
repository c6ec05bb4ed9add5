package upgrade

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestTheWarningOfAVoteIsNoObstacleToAnUpgrade(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "admitted", func(t *testing.T, f *steptest.Fake) {
		network.SetUpgradeUnprepared(f.Network, v1alpha1.ReasonProposalInVoting, remedy.Text("the chain is voting"))
		network.SetUpgradeRecord(f.Network, v1alpha1.UpgradeStatus{Name: "v2"})
		require.NoError(t, recheckFeasible(t.Context(), f.Session(t), plan.Upgrade{}, Upcoming{Upgrade: chain.Upgrade{Name: "v2"}}))
	})
}

func TestAWaitingRunKeepsTheReminderAboutCosmovisor(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "admitted", func(t *testing.T, f *steptest.Fake) {
		network.SetUpgradeUnprepared(f.Network, v1alpha1.ReasonCosmovisor, remedy.Text(plan.CosmovisorAdvice))
		network.SetUpgradeRecord(f.Network, v1alpha1.UpgradeStatus{Name: "v2"})
		s := f.Session(t)
		require.NoError(t, recheckFeasible(t.Context(), s, plan.Upgrade{}, Upcoming{Upgrade: chain.Upgrade{Name: "v2"}}))
		require.True(t, hasCosmovisorReminder(s.Network))
	})
}
