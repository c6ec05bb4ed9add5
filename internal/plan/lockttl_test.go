package plan_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

func TestTheLockExpiresInTimeForASuccessor(t *testing.T) {
	t.Parallel()
	n := network()
	n.Spec.Lock.TTLSeconds = 60
	for untilJail, want := range map[time.Duration]int32{time.Second: 20, 90 * time.Second: 30, 179 * time.Second: 59, 180 * time.Second: 0, time.Hour: 0} {
		require.Equal(t, want, plan.LockTTLBeforeJail(n, untilJail), untilJail)
	}
}

func TestOnlyARunsOwnPlanShortensItsLock(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		run     string
		phase   v1alpha1.OperationPhase
		planned int32
		want    time.Duration
	}{
		"its own plan":           {"own", v1alpha1.OperationRunning, 20, 20 * time.Second},
		"the plan of another":    {"other", v1alpha1.OperationRunning, 20, time.Minute},
		"a finished operation":   {"own", v1alpha1.OperationFailed, 20, time.Minute},
		"a plan without a TTL":   {"own", v1alpha1.OperationRunning, 0, time.Minute},
		"a plan with a long TTL": {"own", v1alpha1.OperationRunning, 90, time.Minute},
	} {
		recorded, err := json.Marshal(plan.Plan{RollingRestart: &plan.RollingRestart{Upgrade: &plan.Upgrade{LockSeconds: c.planned}}})
		require.NoError(t, err)
		n := network()
		n.Spec.Lock.TTLSeconds = 60
		n.Status.LastOperation = &v1alpha1.Operation{Phase: c.phase, Plan: string(recorded)}
		n.Status.LastOperation.Run.UID = c.run
		require.Equal(t, c.want, plan.LockTTL(n, "own"), name)
	}
}
