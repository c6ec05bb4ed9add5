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

func (w *checkedWorkloads) MayRun(_ context.Context, pods roster.Ordinals) error {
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
		s, w := &step.Session{Wanted: c.wanted}, &checkedWorkloads{}
		s.Workload = w
		u := &workload.Units{Each: map[int]workload.Unit{0: {Asked: true}, 1: {Asked: true}}}
		require.NoError(t, mayChangePods(t.Context(), s, u, &plan.Plan{Added: c.added, Removed: c.removed}), name)
		require.Equal(t, c.checked, w.pods, name)
	}
}
