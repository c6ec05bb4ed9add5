package gate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestWhichPauseYieldsToAHaltHeight(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		ahead int64
		pause time.Duration
		want  bool
	}{
		"not the timeout for an absent proposer": {50, 15 * time.Second, false},
		"a pause at the height":                  {1, 15 * time.Second, true},
		"a confirmed halt":                       {50, time.Minute, true},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.LastBlock = steptest.Height
			f.Network.Spec.Upgrades = []v1alpha1.UpgradeSpec{plan.HaltUpgrade(steptest.Height+c.ahead, "chain:v2")}
			g := gateOn(t, f)
			pulse := g.s.Pulse(t.Context())
			time.Sleep(c.pause)
			_, err := g.Census(t.Context())
			require.NoError(t, err)
			require.True(t, pulse.HaltSuspected())
			require.Equal(t, c.want, g.UpgradeWaits(t.Context(), pulse))
		})
	}
}
