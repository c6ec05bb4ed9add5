package step

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

func TestWantedKeepsToTheNetworksLimits(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	n.Namespace, n.Name = "net", "demo"
	n.Spec.Validators, n.Spec.Safety.MinValidators, n.Spec.Safety.MaxValidators = 7, 4, 16
	for name, c := range map[string]struct {
		asked ValidatorCount
		want  int
		err   string
	}{
		"the desired count by default": {0, 7, ""},
		"the floor":                    {4, 4, ""},
		"the ceiling":                  {16, 16, ""},
		"above the ceiling":            {17, 0, "17 validators are above the limit of 16; request fewer, or raise spec.safety.maxValidators of ValidatorNetwork net/demo"},
		"below the floor":              {3, 0, "3 validators are below the safety minimum of 4; request at least 4, or lower spec.safety.minValidators of ValidatorNetwork net/demo"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &Session{Common: Common{Wanted: c.asked}}
			s.Network = n
			got := s.desiredCount(network.CountInputs{}, roster.Layout{})
			err := network.CheckCount(n, got)
			if c.err != "" {
				require.Equal(t, fault.Config, fault.CodeOf(err))
				require.EqualError(t, err, c.err)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.want, got)
		})
	}
}
