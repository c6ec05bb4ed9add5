package restart

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestATrialLastsUntilItsPodWasReadyLongEnough(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "longer than the limit of a proof", func(t *testing.T, f *steptest.Fake) {
		f.RecordRestart(0).TrialSeconds = 900
		f.Validators[0].Pod.Status.Conditions[0].LastTransitionTime = metav1.Now()
		began := time.Now()
		require.NoError(t, runnerOn(t, f).VerifyOrRollBack(t.Context(), roster.Ordinals{0}, nil))
		require.InDelta(t, 901, time.Since(began).Seconds(), 1)
	})
}

func TestTheLengthOfATrial(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "minReadySeconds applies to every node", func(t *testing.T, f *steptest.Fake) {
		f.Validators[0].MinReadySeconds, f.Network.Spec.Safety.TrialSeconds = 30, 200
		g := runnerOn(t, f)
		for first, want := range map[bool]int32{true: 200, false: 30} {
			var transition v1alpha1.Transition
			require.NoError(t, SetTrialPeriod(t.Context(), g.session, g.LastCensus.NodeStates, 0, &transition, first))
			require.Equal(t, want, transition.TrialSeconds)
		}
	})
}

func TestWhichTrialOfASilentValidatorGetsALateDeadline(t *testing.T) {
	t.Parallel()
	type transition = v1alpha1.Transition
	crash := func(f *steptest.Fake, _ *transition) { f.Validators[0].Crash() }
	for name, c := range map[string]struct {
		change func(*steptest.Fake, *transition)
		want   int64
	}{
		"its node is synced":          {func(*steptest.Fake, *transition) {}, steptest.StartHeight + 30},
		"its new pod crashes":         {crash, steptest.StartHeight + 30},
		"it crashes with little time": {func(f *steptest.Fake, t *transition) { crash(f, t); f.BlocksUntilJail = 14 }, steptest.StartHeight + 14},
		"it crashes with no time":     {func(f *steptest.Fake, t *transition) { crash(f, t); f.BlocksUntilJail = 0 }, 0},
		"its old pod crashes":         {func(f *steptest.Fake, t *transition) { crash(f, t); t.Pod = string(f.Validators[0].Pod.UID) }, 0},
		"its node catches up":         {func(f *steptest.Fake, _ *transition) { f.Validators[0].CatchingUp = true }, 0},
		"it signs":                    {func(f *steptest.Fake, _ *transition) { f.Validators[0].Signs = nil }, 0},
		"no time for a rollback":      {func(f *steptest.Fake, _ *transition) { f.BlocksUntilJail = 29 }, 0},
		"the chain is halted":         {func(f *steptest.Fake, _ *transition) { f.LastBlock = steptest.LongPastHeight }, 0},
		"it has a deadline":           {func(_ *steptest.Fake, t *transition) { t.JailHeight = 1 }, 1},
		"an accepted pause has ended": {func(_ *steptest.Fake, t *transition) { t.Pause = true }, steptest.StartHeight + 30},
		"it has no rollback":          {func(_ *steptest.Fake, t *transition) { t.NoRollback = true }, 0},
		"it waits for a new key":      {func(_ *steptest.Fake, t *transition) { t.Kind = v1alpha1.TransitionHandover }, 0},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			trial := f.RecordRestart(0)
			trial.ToRevision, f.BlocksUntilJail, f.Validators[0].Signs = "next", 30, steptest.NeverSigns
			c.change(f, trial)
			g := runnerOn(t, f)
			require.NoError(t, g.setMissingJailDeadline(t.Context(), g.LastCensus, g.LastCensus.Get(0), g.PendingTransition(0)))
			require.Equal(t, c.want, g.PendingTransition(0).JailHeight)
		})
	}
}
