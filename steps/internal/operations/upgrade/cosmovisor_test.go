package upgrade

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestAPlannedUpgradeUnderCosmovisor(t *testing.T) {
	t.Parallel()
	planned := chain.Upgrade{Name: "v2", Height: steptest.StartHeight + 60}
	for name, c := range map[string]struct {
		cosmovisor, entry, noImage bool
		reason, message            string
	}{
		"only DAEMON_NAME":                {reason: v1alpha1.ReasonNoEntry, message: "set spec.workload.cosmovisor to true"},
		"only DAEMON_NAME, with an entry": {entry: true},
		"only DAEMON_NAME, and no image":  {entry: true, noImage: true, reason: v1alpha1.ReasonCosmovisorUnconfirmed, message: plan.UnconfirmedCosmovisorWarning},
		"no entry":                        {cosmovisor: true, reason: v1alpha1.ReasonCosmovisor, message: plan.CosmovisorAdvice},
		"an image keeps the reminder":     {cosmovisor: true, entry: true, reason: v1alpha1.ReasonCosmovisor, message: "an image alone may not install it"},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			for _, v := range f.Validators {
				node := &v.Pod.Spec.Containers[0]
				node.Env = []corev1.EnvVar{{Name: "DAEMON_NAME", Value: "simd"}}
				v.RunsCosmovisor, v.SuggestsCosmovisor = c.cosmovisor, !c.cosmovisor
				if v.RunsCosmovisor {
					node.Command = []string{"cosmovisor", "run", "start"}
				}
			}
			if c.entry {
				f.Network.Spec.Upgrades = []v1alpha1.UpgradeSpec{{Name: "v2", Image: "chain:v2"}}
			}
			if c.noImage {
				f.Network.Spec.Upgrades[0].Image = ""
			}
			var u drift.Upgrades
			s := f.Session(t)
			reason, message, err := checkDue(t.Context(), s, nil, planned, time.Minute, &u)
			require.NoError(t, err)
			require.Equal(t, c.reason, reason, message.String())
			require.Contains(t, message.String(), c.message)
			require.Equal(t, c.entry, u.IsDue, "the reminder must not delay the deployment")

			reason, _ = openProposals{proposals: []chain.Proposal{{Upgrade: planned}}, usesCosmovisor: c.cosmovisor}.unpreparedReason(s, "", remedy.None)
			require.Equal(t, c.cosmovisor, reason == v1alpha1.ReasonCosmovisor, "during the vote")
		})
	}
}
