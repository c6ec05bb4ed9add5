package membership

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestANewValidatorNeedsAWayToSyncPastAnUpgrade(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change  func(*steptest.Fake)
		refused bool
	}{
		"only the current binary":    {change: func(*steptest.Fake) {}, refused: true},
		"no applied upgrade":         {change: func(f *steptest.Fake) { f.Network.Status.Upgrades = nil }},
		"the user's own sync":        {change: func(f *steptest.Fake) { f.Network.Annotations = map[string]string{ownSyncAnnotation: "true"} }},
		"Cosmovisor":                 {change: func(f *steptest.Fake) { f.Validators[0].RunsCosmovisor = true }},
		"rollcall-node":              {change: func(f *steptest.Fake) { f.Validators[0].Pod.Spec.Containers[0].Command = []string{"rollcall-node"} }},
		"a staked validator returns": {change: func(f *steptest.Fake) { f.Validators[4].Status = chain.Bonded }},
		"no pod is added":            {change: func(f *steptest.Fake) { f.Validators[4].ExpectsPod = true }},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Network.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: "v2", Height: steptest.LongPastHeight, Applied: true}}
			v := f.Validators[4]
			v.ExpectsPod, v.Pod, v.Status = false, nil, chain.Unstaked
			c.change(f)
			s := f.Session(t)
			found, err := s.TakeCensus(t.Context(), census.Options{DesiredValidators: s.DesiredValidators})
			require.NoError(t, err)
			if err = checkNewNodesCanSync(t.Context(), s, found); !c.refused {
				require.NoError(t, err)
				return
			}
			require.Equal(t, fault.Refused, fault.CodeOf(err))
			require.ErrorContains(t, err, `upgrade "v2"`)
		})
	}
}
