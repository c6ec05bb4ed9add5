package recovery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestWhatProvesAHalt(t *testing.T) {
	t.Parallel()
	each := func(change func(*steptest.Validator)) func(*steptest.Fake) {
		return func(f *steptest.Fake) {
			f.LastBlock = steptest.LongPastHeight
			for _, v := range f.Validators {
				change(v)
			}
		}
	}
	othersCrash := func(first func(*steptest.Validator)) func(*steptest.Fake) {
		return func(f *steptest.Fake) {
			f.LastBlock, f.Validators[0].IsUnreachable = steptest.LongPastHeight, true
			first(f.Validators[0])
			for _, v := range f.Validators[1:] {
				v.Crash()
			}
		}
	}
	for name, c := range map[string]struct {
		change  func(*steptest.Fake)
		height  int64
		refusal string
	}{
		"no block":                     {change: each(func(*steptest.Validator) {}), height: steptest.LongPastHeight},
		"one last block":               {change: func(f *steptest.Fake) { f.LastBlock = steptest.StartHeight + 1 }, height: steptest.StartHeight + 1},
		"two more blocks":              {change: func(f *steptest.Fake) { f.LastBlock = steptest.StartHeight + 2 }, refusal: "the chain is not halted"},
		"an idle chain":                {change: func(f *steptest.Fake) { f.LastBlock, f.IsIdle = steptest.LongPastHeight, true }, refusal: "the chain is not halted"},
		"every node crashes":           {change: each((*steptest.Validator).Crash)},
		"one unready node hangs":       {change: othersCrash((*steptest.Validator).MakeUnready)},
		"one ready node is hidden":     {change: othersCrash(func(*steptest.Validator) {}), refusal: "may be signing"},
		"no node has caught up":        {change: each(func(v *steptest.Validator) { v.CatchingUp = true }), height: steptest.LongPastHeight},
		"ready nodes do not respond":   {change: each(func(v *steptest.Validator) { v.IsUnreachable = true }), refusal: "may be signing"},
		"running nodes do not respond": {change: each(func(v *steptest.Validator) { v.IsUnreachable = true; v.MakeUnready() }), refusal: "may be signing"},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			c.change(f)
			s := f.Session(t)
			height, err := (&recovery{restart.New(s, steptest.DefaultTimeouts), s}).proveHalt(t.Context())
			if c.refusal != "" {
				require.Equal(t, fault.Refused, fault.CodeOf(err), "%v", err)
				require.ErrorContains(t, err, c.refusal)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.height, height)
		})
	}
}

func TestANewPodMayStillEndAHalt(t *testing.T) {
	t.Parallel()
	const slowStart = 5 * time.Minute
	for name, c := range map[string]struct {
		change func(*steptest.Validator)
		limit  time.Duration
	}{
		"a ready pod":    {func(*steptest.Validator) {}, plan.DefaultRestartTime},
		"a starting pod": {(*steptest.Validator).MakeUnready, slowStart},
		"a crashing pod": {(*steptest.Validator).Crash, plan.DefaultRestartTime},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Network.Spec.Safety.RestartSeconds = int32(slowStart.Seconds())
			f.Validators[0].Pod, f.Validators[1].Pod.CreationTimestamp = nil, metav1.Now()
			c.change(f.Validators[1])
			s := f.Session(t)
			u, err := s.Workload.List(t.Context())
			require.NoError(t, err)
			p := &haltProof{recovery: &recovery{session: s}}
			time.Sleep(c.limit - time.Second)
			require.Contains(t, p.describeStartingPod(u), "validator-1")
			time.Sleep(time.Second)
			require.Empty(t, p.describeStartingPod(u))
		})
	}
}

func TestARunningChainIsRefusedUnlessThisRunHasRestartedIt(t *testing.T) {
	t.Parallel()
	for name, recorded := range map[string]string{"no plan": "", "another run": `{"recovering":{"run":"other"}}`} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Network.Status.LastOperation.Plan = recorded
			s := f.Session(t)
			s.Common.Operation = operation.Recover
			_, err := Plan(t.Context(), s, planning.Options{Timeouts: steptest.DefaultTimeouts}, "")
			require.ErrorIs(t, err, errNotHalted)
			s.Network.Status.LastOperation.Plan = `{"recovering":{"run":"` + steptest.RunUID + `"}}`
			require.True(t, hasInterruptedRecovery(s))
		})
	}
}
