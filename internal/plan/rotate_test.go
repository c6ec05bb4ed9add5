package plan_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestForHowLongAValidatorIsSilentWithANewKey(t *testing.T) {
	t.Parallel()
	n := network()
	n.Spec.Safety.SignedBlocks = 5
	for name, c := range map[string]struct {
		remote bool
		needs  int64 // blocks of a second
	}{
		"while its pod restarts":       {false, 20},
		"while people swap its signer": {true, 40},
	} {
		f := running(4).serving()
		r := plan.NewRollingRestart(network(), f.Census, first(t, 4), roster.Ordinals{1}, nil)
		p, err := plan.MakeRotation(n, f.Census, r, "NEW", c.remote, c.needs)
		require.NoError(t, err, name)
		require.Equal(t, "new key", p.Changes[0].Action)
		_, err = plan.MakeRotation(n, f.Census, r, "NEW", c.remote, c.needs-1)
		require.True(t, fault.HasCode(err, fault.Refused), "%s: %v", name, err)
		require.ErrorContains(t, err, "validator-1 would be jailed")
	}
}

func TestTheAdviceForANewKeyOfAValidatorWithoutAStake(t *testing.T) {
	t.Parallel()
	for runningKey, want := range map[string]string{
		"OLD":      "restore the node's key in the Secret, or delete its pod to load the new key",
		"NEW":      "joins with the key in its Secret",
		address(0): "joins with the key in its Secret", // a member's key must not get into a second Secret
	} {
		f := running(4).spares(1)
		f.Get(4).Node = &chain.Node{Address: runningKey}
		require.Contains(t, fault.Describe(plan.RequireActiveKey(f.Census, 4, "NEW")).Next, want, runningKey)
	}
}
