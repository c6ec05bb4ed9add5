package restart

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestAPodThatCannotBeReplacedStaysInItsBackOff(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		deletion     error
		stays, fails bool
	}{
		"it is replaced":   {},
		"too late":         {deletion: workload.ErrChecksExpired, stays: true},
		"refused":          {deletion: fault.New(fault.Refused, "another revision"), stays: true},
		"forbidden":        {deletion: fault.New(fault.Config, "forbidden"), stays: true},
		"the lock is lost": {deletion: fault.New(fault.LockLost, "taken"), fails: true},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			v := f.Validators[0]
			v.Crash()
			status := &v.Pod.Status.ContainerStatuses[0]
			status.RestartCount = restartsBeforeLongBackOff
			status.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: 1, Message: "error with private validator socket client: can't get pubkey: send: endpoint connection timed out"}
			f.BeforeDelete = func(workload.Replacement) error { return c.deletion }
			f.RecordRestart(0)
			g := runnerOn(t, f)
			var then gate.PodActions
			var note string
			g.ResetBackOff(t.Context(), g.LastCensus, 0, &then, func(text remedy.Advice) { note = text.String() })
			require.Empty(t, f.DeletedPods, "a poll deletes no pod")
			err := then.Restart(t.Context())
			require.Equal(t, c.fails, err != nil, "%v", err)
			require.Equal(t, c.stays, note != "", note)
			require.Equal(t, c.deletion == nil, len(f.DeletedPods) == 1)
		})
	}
}
