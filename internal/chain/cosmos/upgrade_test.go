package cosmos

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestThePlannedUpgrade(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	a := adapterFor(t, f)

	_, err := a.PlannedUpgrade(t.Context())
	require.True(t, fault.HasCode(err, fault.Config), "a chain without x/upgrade: %v", err)
	require.ErrorContains(t, err, "chain fake-1 has no x/upgrade")

	f.answers[pathCurrentPlan] = nil
	u, err := a.PlannedUpgrade(t.Context())
	require.NoError(t, err)
	require.Zero(t, u)

	f.answers[pathCurrentPlan] = message(nil).addMessage(1, message(nil).addString(1, "v2").addMessage(2, nil).addUint(3, 5000).addString(4, "about it"))
	u, err = a.PlannedUpgrade(t.Context())
	require.NoError(t, err)
	require.Equal(t, chain.Upgrade{Name: "v2", Height: 5000}, u)

	f.answers[pathCurrentPlan] = message(nil).addMessage(1, message(nil).addString(1, "v2"))
	_, err = a.PlannedUpgrade(t.Context())
	require.ErrorContains(t, err, "an upgrade without name or height")
}
