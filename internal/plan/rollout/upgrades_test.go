package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

func TestWhichNextPodPredatesAnUpgrade(t *testing.T) {
	t.Parallel()
	n := world{pods: "aaa"}.with(upgradedFrom("a")).vnet
	for name, c := range map[string]struct {
		next, image string
		want        bool
	}{
		"a replaced revision":                   {"a", "v1", true},
		"a template with the previous image":    {"t", "v0", true},
		"a template with another image":         {"t", "v1", false},
		"a revision that precedes the template": {"b", "v0", false},
	} {
		require.Equal(t, c.want, UpgradeThatOutdatesNextPod(n, workload.NodeState{NextPodRevision: c.next, TemplateRevision: "t", TemplateImage: c.image}) != nil, name)
	}
}

func TestAStoppedNodeDoesNotStartWithTheImageOfAFutureUpgrade(t *testing.T) {
	t.Parallel()
	w := world{pods: "-aa", each: true}
	declared := func(f *Planner) { f.vnet.Spec.Upgrades = []v1alpha1.UpgradeSpec{{Name: "next", Image: "v2"}} }
	staged, resync := templateImage("v2"), inTransition(0, v1alpha1.Transition{ToRevision: "a0"})
	require.Equal(t, []workload.Update{{Ordinal: 0, BaseRevision: "a0"}}, w.with(declared, staged, stopped(0), resync).UpdatesToKeepRevision(0))
	require.NotEmpty(t, w.with(stopped(0), resync).UpdatesToKeepRevision(0), "nor with any other staged template")
	for name, f := range map[string]*Planner{
		"it has no transition":                 w.with(declared, staged, stopped(0)),
		"it is not stopped":                    w.with(declared, staged, resync),
		"the transition deploys the template":  w.with(declared, staged, stopped(0), inTransition(0, v1alpha1.Transition{ToRevision: "t0"})),
		"an upgrade has replaced its revision": w.with(declared, staged, stopped(0), resync, upgradedFrom("a0")),
	} {
		require.Empty(t, f.UpdatesToKeepRevision(0), name)
	}
}
