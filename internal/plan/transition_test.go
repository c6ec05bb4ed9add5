package plan_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

func TestOnlyAReleasedHandoverHasChangedItsKey(t *testing.T) {
	t.Parallel()
	entry := &v1alpha1.RosterEntry{Address: "KEY", RemoteSigner: true}
	released := v1alpha1.Transition{Kind: v1alpha1.TransitionHandover, ToKey: "KEY", RemoteSigner: true, MinSigningHeight: 1}
	require.True(t, plan.KeyChanged(entry, &released))
	arrived := released
	arrived.Side, arrived.ToCluster = plan.SideIn, "west"
	require.True(t, plan.KeyChanged(entry, &arrived))
	for name, change := range map[string]func(*v1alpha1.Transition){
		"not released":      func(t *v1alpha1.Transition) { t.MinSigningHeight = 0 },
		"to a network":      func(t *v1alpha1.Transition) { t.Side = plan.SideOut },
		"to a cluster":      func(t *v1alpha1.Transition) { t.ToCluster = "west" },
		"a resync":          func(t *v1alpha1.Transition) { t.Kind = v1alpha1.TransitionResync },
		"another key":       func(t *v1alpha1.Transition) { t.ToKey = "OTHER" },
		"to a local signer": func(t *v1alpha1.Transition) { t.RemoteSigner = false },
	} {
		other := released
		change(&other)
		require.False(t, plan.KeyChanged(entry, &other), name)
	}
}
