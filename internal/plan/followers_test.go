package plan_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestTheRetryOfARollNamesItsFollower(t *testing.T) {
	t.Parallel()
	orderOf := func(followers ...string) roster.Layout {
		n := &v1alpha1.ValidatorNetwork{}
		for _, name := range followers {
			n.Spec.Workload.Followers = append(n.Spec.Workload.Followers, v1alpha1.FollowerSpec{Name: name, StatefulSet: name})
		}
		return roster.LayoutOf(n)
	}
	recorded, err := json.Marshal(plan.Plan{DesiredCount: 1, RollingRestart: &plan.RollingRestart{Ordinals: orderOf("sentry").Followers(), Followers: []string{"sentry"}}})
	require.NoError(t, err)
	op := &v1alpha1.Operation{Type: operation.Roll, Plan: string(recorded)}
	require.Equal(t, "sentry", plan.RetryCommand(op, orderOf("sentry")).Values[operation.ParamNames])
	require.Equal(t, "sentry", plan.RetryCommand(op, orderOf("rpc", "sentry")).Values[operation.ParamNames])
	require.Zero(t, plan.RetryCommand(op, orderOf("rpc")), "a roll without names would restart every node")
}
