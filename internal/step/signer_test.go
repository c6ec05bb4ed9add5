package step_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step"
)

func TestSignersAreAskedForWhereTheyAreMissed(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	n.Status.Roster = []v1alpha1.RosterEntry{{Ordinal: 0}, {Ordinal: 1, RemoteSigner: true}, {Ordinal: 2, RemoteSigner: true}}
	s := &step.Session{Collector: census.Collector{Network: n}}
	late := fault.New(fault.TimedOut, "not after 10m")
	err := s.AddRemoteSignerAdvice(late, []int{2, 1, 0, 7})
	require.EqualError(t, err, "not after 10m; check that the remote signer of validator-1, validator-2 is connected")
	require.True(t, fault.HasCode(err, fault.TimedOut))
	require.Equal(t, late, s.AddRemoteSignerAdvice(late, []int{0}), "its node has the key")
	refused := fault.New(fault.Refused, "no")
	require.Equal(t, refused, s.AddRemoteSignerAdvice(refused, []int{1}))
	require.NoError(t, s.AddRemoteSignerAdvice(nil, []int{1}))
}
