package network

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

func TestReadyNamesTheTransitionInProgress(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload.StatefulSet = "node"
	SetReady(n, true, ReasonAllSigning, "")
	for ordinal, want := range []string{"in progress: restart of node-0", "in progress: restart of node-1"} {
		SetTransition(n, ordinal, &v1alpha1.Transition{Kind: v1alpha1.TransitionRestart})
		recomputeCounters(n)
		require.Equal(t, want, meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionReady).Message)
		CompleteTransition(n, &workload.NodeStates{}, ordinal)
	}
}
