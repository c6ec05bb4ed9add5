package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func held(hold string) edit { return units(func(u *workload.NodeState) { u.GitOps.Hold = hold }) }

func TestEachStatefulSetFromGitIsListedOnce(t *testing.T) {
	t.Parallel()
	flux := func(u *workload.NodeState) { u.GitOps.Tool = "Flux" }
	require.Equal(t, roster.Ordinals{0}, world{pods: "aaa"}.with(units(flux)).GitOpsManagedNodes())
	require.Equal(t, roster.Ordinals{1, 2}, world{pods: "aaa", each: true}.with(units(flux, 1, 2)).GitOpsManagedNodes())
}

func TestTheMarksOfAStatefulSet(t *testing.T) {
	t.Parallel()
	own := func(s strategy) world { return world{pods: "aaa", each: true, strategy: s} }
	named := func(f *Planner) { f.vnet.Name = "demo" }
	for name, c := range map[string]struct {
		facts *Planner
		node  int
		want  workload.GitOpsAnnotations
	}{
		"a hold without a transition":     {facts: own(partition).with(held("t"))},
		"a hold during a transition":      {facts: own(partition).with(held("t"), inTransition(0, v1alpha1.Transition{})), want: workload.GitOpsAnnotations{Hold: "t"}},
		"a hold after a stall":            {facts: own(partition).with(held("t"), inTransition(0, v1alpha1.Transition{Stalled: "it crashes"}))},
		"the network scales it":           {facts: world{pods: "aaa"}.with(named), want: workload.GitOpsAnnotations{ScaledBy: "demo"}},
		"the network scales no follower":  {facts: world{pods: "aaa"}.with(named, withFollower), node: follower},
		"a named validator is not scaled": {facts: own(partition).with(named)},
		"a pin after an upgrade":          {facts: own(pinned).with(upgradedFrom()), want: workload.GitOpsAnnotations{OutdatedImages: "v0"}},
		"OnDelete after an upgrade":       {facts: own(onDelete).with(upgradedFrom()), want: workload.GitOpsAnnotations{OutdatedImages: "v0"}},
		"a partition after an upgrade":    {facts: own(partition).with(upgradedFrom())},
		"a pin without an upgrade":        {facts: own(pinned).with()},
	} {
		require.Equal(t, c.want, c.facts.GitOpsAnnotations(c.node), name)
	}
}

func TestARevertedCommitIsStagedAgainOnlyBehindAPartition(t *testing.T) {
	t.Parallel()
	reverted := template("a")
	require.Equal(t, []workload.Update{{Ordinal: 0, BaseRevision: "t"}}, world{pods: "aaa"}.with(reverted, held("t")).UpdatesToRestoreGitTemplate(0))
	for name, f := range map[string]*Planner{
		"no revision is set aside":    world{pods: "aaa"}.with(reverted),
		"another template is pending": world{pods: "aaa"}.with(held("b")),
		"the template is pinned":      world{pods: "aaa", strategy: pinned}.with(reverted, held("t")),
		"the rollout is not paused":   world{pods: "aaa", strategy: rolling}.with(reverted, held("t")),
		"the node is stopped":         world{pods: "aaa"}.with(reverted, held("t"), stopped(0)),
	} {
		require.Empty(t, f.UpdatesToRestoreGitTemplate(0), name)
	}
}
