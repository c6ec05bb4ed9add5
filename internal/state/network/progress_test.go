package network

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

func TestARepairKeepsTheStallOfAValidatorThatIsStillDown(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		down    int
		age     time.Duration
		stalled bool
	}{
		"the same validator": {3, 0, true},
		"another validator":  {2, 0, false},
		"an earlier outage":  {3, time.Hour, false},
	} {
		n, failed := &v1alpha1.ValidatorNetwork{}, time.Now().Add(-c.age)
		n.Spec.Workload.StatefulSet = "validator"
		BeginOperation(n, v1alpha1.Operation{Type: "upgrade", Token: 1, Run: v1alpha1.RunReference{UID: "a"}}, failed)
		FailOperation(n, "a", "roll", "TimedOut", remedy.Text("its node fails below the height"), failed)
		RecordFailureSubject(n, fault.Subject{Validators: []string{"validator-3"}})
		EnsureRosterEntry(n, c.down).Power = 100
		SetReady(n, false, v1alpha1.ReasonNotAllSigning, "")

		BeginOperationWithoutRetry(n, v1alpha1.Operation{Type: "upgrade", Token: 2, Run: v1alpha1.RunReference{UID: "a"}}, time.Now()) // the same watcher
		CompleteOperation(n, "a", "save-state", "done", time.Now())
		RestoreStalledCondition(n)
		require.Equal(t, c.stalled, meta.IsStatusConditionTrue(n.Status.Conditions, v1alpha1.ConditionStalled), name)
	}
}
