package membership

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// checkedWorkloads notes the pods whose permission was checked.
type checkedWorkloads struct {
	workload.Workloads
	pods roster.Ordinals
}

func (w *checkedWorkloads) DryRunScale(_ context.Context, pods roster.Ordinals) error {
	w.pods = pods
	return nil
}

func TestAPlanChecksThePermissionForItsFirstChangeOfPods(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		added, removed  []string
		wanted, checked roster.Ordinals
	}{
		"no change":     {wanted: roster.Ordinals{0, 1}},
		"a scale-up":    {added: []string{"carol"}, wanted: roster.Ordinals{0, 1, 2}, checked: roster.Ordinals{0, 1, 2}},
		"a scale-down":  {removed: []string{"bob"}, wanted: roster.Ordinals{0}, checked: roster.Ordinals{0}},
		"a replacement": {added: []string{"carol"}, removed: []string{"bob"}, wanted: roster.Ordinals{0, 2}, checked: roster.Ordinals{0, 1, 2}},
	} {
		s, w := &step.Session{DesiredValidators: c.wanted}, &checkedWorkloads{}
		s.Workload = w
		u := &workload.NodeStates{ByOrdinal: map[int]workload.NodeState{0: {ExpectsPod: true}, 1: {ExpectsPod: true}}}
		require.NoError(t, checkPodChangesAllowed(t.Context(), s, u, &plan.Plan{PodsToStart: c.added, PodsToStop: c.removed}), name)
		require.Equal(t, c.checked, w.pods, name)
	}
}
