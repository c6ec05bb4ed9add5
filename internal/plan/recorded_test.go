package plan_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

func TestAStoredPlanAlwaysNamesItsOperation(t *testing.T) {
	t.Parallel()
	for stored, want := range map[string]string{
		`{"operation":"rotate","key":"K","rolling":{}}`: operation.Rotate,
		`{"operation":"upgrade","asked":{}}`:            operation.Upgrade,
		`{"rolling":{"upgrade":{"name":"v2"}}}`:         operation.Upgrade,
		`{"key":"K","rolling":{}}`:                      operation.Rotate,
		`{"rolling":{}}`:                                operation.Roll,
		`{"moving":{}}`:                                 operation.Handover,
		`{"resyncing":{}}`:                              operation.Resync,
		`{"recovering":{}}`:                             operation.Recover,
		`{"replicas":4}`:                                operation.ScaleUp,
	} {
		p, err := plan.FromStatus(&v1alpha1.Operation{Type: operation.ScaleUp, Plan: stored})
		require.NoError(t, err)
		require.Equal(t, want, p.Operation, stored)
	}
}
