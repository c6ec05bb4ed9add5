package drift_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

func TestOnlyAnExplicitChoiceRollsUnderThePolicyReport(t *testing.T) {
	t.Parallel()
	s := settled(5).waits(5).rolls()
	s.n.Spec.Drift.Policy = v1alpha1.DriftReport
	r := drift.Find(s.n, s.c, s.o)
	require.Nil(t, r.Repair)
	require.Contains(t, r.Summary(), "spec.drift.roll has no effect under the policy report")

	s.n.Spec.Drift.Templates = v1alpha1.TemplatesRoll
	require.Equal(t, "roll", drift.Find(s.n, s.c, s.o).Repair.Operation)
	s.out(4, chain.Unstaked)
	require.Equal(t, "roll", drift.Find(s.n, s.c, s.o).Repair.Operation, "no scale-up stakes the validator")
}

func TestTheConditionsShowWhatBecomesOfATemplate(t *testing.T) {
	t.Parallel()
	each := func(s *scene, change func(*workload.NodeState)) {
		for o, unit := range s.c.NodeStates.ByOrdinal {
			change(&unit)
			s.c.NodeStates.ByOrdinal[o] = unit
		}
	}
	for name, c := range map[string]struct {
		change    func(*scene)
		rolls     bool
		condition string
	}{
		"ready":      {func(*scene) {}, true, v1alpha1.ConditionReconciling},
		"by command": {func(s *scene) { s.n.Spec.Drift.Templates = v1alpha1.TemplatesPause }, false, ""},
		"in a vote":  {func(s *scene) { s.o.Upgrades.TemplateDeferReason = "the chain is voting" }, false, v1alpha1.ConditionReconciling},
		"failed":     {func(s *scene) { network.FailRollout(s.n, "new") }, false, v1alpha1.ConditionStalled},
		"just applied": {func(s *scene) {
			each(s, func(u *workload.NodeState) { u.GitOps = workload.GitOpsState{Tool: "Flux", AppliedAt: s.o.Now} })
		}, false, v1alpha1.ConditionReconciling},
		"for an upgrade": {func(s *scene) {
			s.n.Spec.Upgrades = []v1alpha1.UpgradeSpec{{Name: "v2", Image: "chain:v2"}}
			each(s, func(u *workload.NodeState) { u.TemplateImage = "chain:v2" })
		}, false, ""},
	} {
		s := settled(5).waits(5)
		s.n.Spec.Drift.Templates = v1alpha1.TemplatesRoll
		c.change(s)
		r := drift.Find(s.n, s.c, s.o)
		require.Equal(t, c.rolls, r.Repair != nil, name)
		require.Equal(t, c.condition != "", network.SetRolloutConditions(s.n, r.Rollout), name)
		require.Equal(t, c.condition != "", meta.IsStatusConditionTrue(s.n.Status.Conditions, c.condition), name)
		require.False(t, network.SetRolloutConditions(s.n, r.Rollout), "%s: a second write", name)
		network.SetRolloutConditions(s.n, network.RolloutProgress{})
		require.False(t, meta.IsStatusConditionTrue(s.n.Status.Conditions, c.condition), "%s: after a revert", name)
	}
}
