package plan_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

func TestWhichRevisionARestartMayBring(t *testing.T) {
	t.Parallel()
	pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Image: "chain:2"}}}}
	for name, c := range map[string]struct {
		unit     workload.NodeState
		revision string
		planned  string
		refused  string
	}{
		"its own":                             {unit: workload.NodeState{PodRevision: "b", CurrentRevision: "b", TemplateRevision: "a", TemplateImage: "chain:1"}, revision: "b"},
		"a new template":                      {unit: workload.NodeState{PodRevision: "b", TemplateRevision: "c", TemplateImage: "chain:2.1"}, revision: "c"},
		"its own, under the owner's OnDelete": {unit: workload.NodeState{PodRevision: "b", TemplateRevision: "c", TemplateImage: "chain:2"}, revision: "b", refused: "cannot be restarted with its revision"},
		"a revision from before an upgrade":   {unit: workload.NodeState{PodRevision: "b", TemplateRevision: "a", TemplateImage: "chain:2"}, revision: "a", refused: `predates upgrade "v2"`},
		"an image from before an upgrade":     {unit: workload.NodeState{PodRevision: "b", TemplateRevision: "c", TemplateImage: "chain:1"}, revision: "c", refused: `predates upgrade "v2"`},
		"for a node that is behind":           {unit: workload.NodeState{PodRevision: "a", TemplateRevision: "b", TemplateImage: "chain:2"}, revision: "b", refused: "when its node halts at height 500"},
		"the image of a future upgrade":       {unit: workload.NodeState{PodRevision: "b", TemplateRevision: "c", TemplateImage: "chain:3"}, revision: "c", refused: `belongs to upgrade "v3"`},
		"the template of a planned upgrade":   {unit: workload.NodeState{PodRevision: "b", TemplateRevision: "c", TemplateImage: "chain:2"}, revision: "c", planned: "v4", refused: `belongs to upgrade "v4"`},
		"the same with cosmovisor":            {unit: workload.NodeState{PodRevision: "b", TemplateRevision: "c", TemplateImage: "chain:2", RunsCosmovisor: true}, revision: "c", planned: "v4"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, f := network(), running(1)
			n.Spec.Upgrades = []v1alpha1.UpgradeSpec{{Name: "v2", Image: "chain:2"}, {Name: "v3", Image: "chain:3"}, {Name: "v4"}}
			n.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: "v2", Height: 500, PreviousImages: []string{"chain:1"}, PreviousRevisions: []string{"a"}}}
			c.unit.Pod = pod
			f.NodeStates.ByOrdinal[0] = c.unit
			err := plan.CheckRevision(n, f.NodeStates, 0, c.revision, chain.Upgrade{Name: c.planned})
			if c.refused == "" {
				require.NoError(t, err)
				return
			}
			require.True(t, fault.HasCode(err, fault.Refused))
			require.ErrorContains(t, err, c.refused)
		})
	}
}
