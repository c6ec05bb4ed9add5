package upgrade

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestAStartedUpgradeWaitsForItsDeadlineAndForTheBlocksOfThreeProofs(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ left, want time.Duration }{
		"the deadline has passed": {-time.Minute, 9 * time.Second},
		"the deadline is ahead":   {30 * time.Second, 30 * time.Second},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Validators[0].HasUnobservedChange = true // no poll succeeds
			s, began := sessionWithPlan(t, f, chain.Upgrade{}), time.Now()
			d := &upgradeRun{session: s, runner: restart.New(s, steptest.DefaultTimeouts), verifier: gate.NewVerifier(s, steptest.DefaultTimeouts), started: true, deadline: began.Add(c.left)}
			_, err := d.awaitNextAction(t.Context())
			require.Equal(t, fault.TimedOut, fault.CodeOf(err))
			require.WithinRange(t, time.Now(), began.Add(c.want), began.Add(c.want+5*time.Second))
		})
	}
}
