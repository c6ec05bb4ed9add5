package plan_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

func TestOnlyAnExternalValidatorIsDisplaced(t *testing.T) {
	f := running(4).stranger("STRANGER", power)
	require.NoError(t, plan.Displacing(f.Census, power)([]string{"STRANGER"}))
	err := plan.Displacing(f.Census, power)([]string{"STRANGER", address(2)})
	require.ErrorContains(t, err, "of this network")
	require.Equal(t, fault.Refused, fault.CodeOf(err))
}

func TestWhichValidatorMayBeUnjailed(t *testing.T) {
	for status, cause := range map[chain.Status]string{chain.Tombstoned: "is tombstoned", chain.Unstaked: "has no stake"} {
		_, err := plan.MakeUnjail(running(4).add(4, status).Census, first(t, 5), 4)
		require.ErrorContains(t, err, cause)
	}
	_, err := plan.MakeUnjail(running(4).add(4, chain.Jailed).Census, first(t, 4), 4)
	require.ErrorContains(t, err, "is not a member")
}

func TestAJailedValidatorNeedsASyncedNodeInASoundPod(t *testing.T) {
	f := running(4).add(4, chain.Jailed)
	v := f.Get(4)
	v.Node = &chain.Node{Address: address(4), Height: f.Height, Peers: 4}
	err := plan.RefuseUnsynced(f.Census, v)
	require.ErrorContains(t, err, "not ready")
	require.NoError(t, plan.RefuseUnsynced(f.serving().Census, v))
	v.Node.CatchingUp = true
	require.ErrorContains(t, plan.RefuseUnsynced(f.Census, v), "its node is catching up")
}
