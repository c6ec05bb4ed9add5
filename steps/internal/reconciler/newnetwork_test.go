package reconciler

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestANewNetworkIsRecordedWithoutARepair(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "under the default policy", func(t *testing.T, f *steptest.Fake) {
		f.Network.Spec.Validators, f.Network.Spec.Drift.Policy, f.Network.Status = 5, v1alpha1.DriftAdopt, v1alpha1.ValidatorNetworkStatus{}
		f.EarliestBlock = 1
		s := unlockedSession(t, f)
		o, err := detectDrift(t.Context(), s, Options{Show: ignoreReport})
		require.NoError(t, err)
		assert.Equal(t, InDesiredState, o.Ending, o.Report.Summary())
		assert.Len(t, s.Network.Status.Members, 5)
		require.Len(t, s.Network.Status.Roster, 5)
		for _, entry := range s.Network.Status.Roster {
			assert.EqualValues(t, 1, entry.JoinedHeight, "a validator of the genesis")
		}
	})
}

// Reconcile does not write the condition again while there is no drift, and a run can change the count meanwhile.
func TestTheConditionOfANetworkWithoutDriftHasNoNumbers(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "after drift", func(t *testing.T, f *steptest.Fake) {
		f.Network.Spec.Validators = 5
		network.SetDrifted(f.Network, true, string(drift.PodMissing), remedy.Text("has no pod"))
		s := unlockedSession(t, f)
		o, err := ReconcileOnce(t.Context(), s, Options{Show: ignoreReport}, nil)
		require.NoError(t, err)
		require.Contains(t, o.Message, "no drift: 5 validators are in the desired state")
		require.Equal(t, "no drift", meta.FindStatusCondition(s.Network.Status.Conditions, v1alpha1.ConditionDrifted).Message)
	})
}
