package network_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	fake "github.com/rollcall-dev/rollcall/test/verdicttest"
)

func TestOnlyAFullProofReplacesTheRollbackTarget(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		edit func(*v1alpha1.ValidatorNetwork)
		want string
	}{
		"proven":       {func(*v1alpha1.ValidatorNetwork) {}, "new"},
		"failed":       {func(n *v1alpha1.ValidatorNetwork) { n.Status.FailedRevisions = []string{"new"} }, "good"},
		"in its trial": {func(n *v1alpha1.ValidatorNetwork) { n.Spec.Safety.TrialSeconds = 120 }, "good"},
	} {
		now := time.Now()
		n, observed := fake.Scenario{Roles: []fake.Role{fake.Signing}, StakesRecorded: true}.Build(now)
		n.Status.ProvenRevisions = map[string]string{"validator-0": "good"}
		node := observed.NodeStates.ByOrdinal[0]
		node.PodRevision, node.TemplateRevision, node.Pod.Status.Conditions[0].LastTransitionTime = "new", "new", metav1.NewTime(now.Add(-time.Minute))
		observed.NodeStates.ByOrdinal[0] = node
		c.edit(n)
		network.RecordCensus(n, observed)
		require.Equal(t, c.want, n.Status.ProvenRevisions["validator-0"], name)
	}
}
