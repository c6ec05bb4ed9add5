package rotate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestAnUnfinishedRotationContinuesOnlyWithItsKey(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		pending v1alpha1.TransitionKind
		secret  int
		height  int64
		refusal string
	}{
		"a first rotation":         {secret: steptest.SpareKey, height: steptest.StartHeight},
		"its key":                  {pending: v1alpha1.TransitionRotate, secret: steptest.SpareKey, height: 7},
		"another key":              {pending: v1alpha1.TransitionRotate, secret: steptest.SpareKey - 1, refusal: "is unfinished"},
		"a restart is no rotation": {pending: v1alpha1.TransitionRestart, secret: steptest.SpareKey, height: steptest.StartHeight},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Validators[0].SecretKeyNumber = c.secret
			if c.pending != "" {
				network.EnsureRosterEntry(f.Network, 0).Transition = &v1alpha1.Transition{Kind: c.pending, Height: 7, ToKey: steptest.Address(steptest.SpareKey)}
			}
			s := f.Session(t, "validator-0")
			s.Common.Operation = operation.Rotate
			_, err := Plan(t.Context(), s)
			if c.refusal != "" {
				require.ErrorContains(t, err, c.refusal)
				return
			}
			require.NoError(t, err)
			recorded, err := plan.FromStatus(s.Network.Status.LastOperation)
			require.NoError(t, err)
			require.Equal(t, steptest.Address(c.secret), recorded.NewKeyAddress)
			require.Equal(t, c.height, recorded.Height)
		})
	}
}
