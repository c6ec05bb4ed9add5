package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestTheRevisionThatGetsAnImage(t *testing.T) {
	t.Parallel()
	const accepted, failed = v1alpha1.RolloutAccepted, v1alpha1.RolloutFailed
	for name, c := range map[string]struct {
		world
		last v1alpha1.TransitionKind // of the last node, from revision a
		want string                  // empty for the template
	}{
		"every pod has the template":         {world: world{pods: "ttt"}},
		"an untried template":                {world: world{pods: "aaa"}, want: "a"},
		"the most voting power":              {world: world{pods: "aab", powers: []int64{1, 1, 3}}, want: "b"},
		"a tie":                              {world: world{pods: "at-"}, want: "a"},
		"most pods have a failed template":   {world: world{pods: "att", change: failed}, want: "a"},
		"only records are left":              {world: world{pods: "---", proven: "bbb"}, want: "b"},
		"another tool has replaced the pods": {world: world{pods: "ttt", proven: "aaa"}},
		"one pod has migrated":               {world: world{pods: "aat", superseded: true}},
		"a jailed validator has migrated":    {world: world{pods: "aat", superseded: true, powers: []int64{1, 1, 0}}},
		"a migration and a later edit":       {world: world{pods: "aab", superseded: true}, want: "b"},
		"no migrated pod is left":            {world: world{pods: "aaa", superseded: true}, want: "a"},
		"a migration that has not signed":    {world: world{pods: "aat", proven: "aaa", change: failed, irreversible: true}},
		"a migration that crashes":           {world: world{pods: "aat", proven: "aaa", change: accepted, irreversible: true, crashes: true}, want: "a"},
		"a trial without records":            {world: world{pods: "aat", superseded: true}, last: v1alpha1.TransitionRestart, want: "a"},
		"an upgrade has superseded it":       {world: world{pods: "aat", superseded: true}, last: v1alpha1.TransitionUpgrade, want: "a"},
		"a recovery has superseded it":       {world: world{pods: "aat", superseded: true}, last: v1alpha1.TransitionRecover, want: "a"},
	} {
		f := c.facts()
		if c.last != "" {
			f.vnet.Status.Roster[2].Transition = &v1alpha1.Transition{Kind: c.last, FromRevision: "a"}
		}
		require.Equal(t, c.want, f.BaseForImage(0, "v2"), name)
		require.Empty(t, f.BaseForImage(0, "v1"), "%s: the template has the image", name)
		require.Empty(t, f.BaseForImage(0, ""), "%s: a run without an image", name)
		require.Empty(t, f.BaseForImage(3, "v2"), "%s: a member above the replicas", name)
	}
}

func TestTheFallbackOfATrial(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		world
		want RestartTarget
	}{
		"a crashing pod among working ones":   {world{pods: "aab", crashes: true}, RestartTarget{"t", "a", false}},
		"a crashing pod with a record":        {world{pods: "aab", proven: "aaa", crashes: true, each: true}, RestartTarget{"t2", "a2", false}},
		"a crashing pod without a record":     {world{pods: "aab", crashes: true, each: true}, RestartTarget{"t2", "b2", false}},
		"the same without voting power":       {world{pods: "aab", crashes: true, each: true, powers: []int64{1, 1, 0}}, RestartTarget{"t2", "t2", false}},
		"an unready pod without voting power": {world{pods: "aab", powers: []int64{1, 1, 0}}, RestartTarget{"t", "a", false}},
		"another node has migrated":           {world{pods: "baa", superseded: true}, RestartTarget{"t", "b", false}},
		"version 0.4.0 has begun a migration": {world{pods: "taa", superseded: true}, RestartTarget{"t", "a", true}},
	} {
		require.Equal(t, c.want, c.facts().RestartTarget(2, RestartRequest{DeploysTemplate: true}), name)
	}
}

func TestARestartWithoutRollbackBindsANodeOnceItsPodHasTheRevision(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		pods       string
		noRollback bool
		want       string
	}{
		"the new pod has started":      {"aat", true, "t2"},
		"the pod is not replaced yet":  {"aaa", true, "a2"},
		"the pod is deleted":           {"aa-", true, "a2"},
		"the pod has another revision": {"aab", true, "a2"},
		"a restart with a rollback":    {"aat", false, "a2"},
	} {
		f := world{pods: c.pods, each: true}.facts()
		f.vnet.Status.Roster[2].Transition = &v1alpha1.Transition{Kind: v1alpha1.TransitionRestart, FromRevision: "a2", ToRevision: "t2", NoRollback: c.noRollback}
		require.Equal(t, c.want, f.RequiredRevision(2), name)
	}
}

func TestNoFallbackCrossesAStalledRecovery(t *testing.T) {
	t.Parallel()
	f := world{pods: "bbb", proven: "bba", crashes: true, each: true}.facts()
	f.vnet.Status.Roster[2].Transition = &v1alpha1.Transition{Kind: v1alpha1.TransitionRecover, FromRevision: "a2", ToRevision: "b2", NoRollback: true}
	require.Equal(t, "b2", f.RestartTarget(2, RestartRequest{DeploysTemplate: true}).FromRevision)
}

func TestNoFallbackIsAMigrationThatHasNeverWorked(t *testing.T) {
	t.Parallel()
	fallback := func(w world) string {
		f := w.facts()
		f.vnet.Status.Roster[2].Transition = &v1alpha1.Transition{Kind: v1alpha1.TransitionRestart, FromRevision: "a", ToRevision: "b", NoRollback: true}
		return f.RestartTarget(2, RestartRequest{DeploysTemplate: true}).FromRevision
	}
	require.Equal(t, "t", fallback(world{pods: "aab", proven: "aaa", crashes: true}), "the node keeps the template")
	require.Equal(t, "b", fallback(world{pods: "aab", proven: "aaa"}), "the migration runs")
	require.Equal(t, "b", fallback(world{pods: "abb", proven: "aba", crashes: true}), "the migration has worked on another node")
}

func TestACrashedMigrationSpreadsOnlyIfTheOtherNodesCrashAlike(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		code              int32
		own, others, want string
	}{
		"the same panic":           {2, "panic: bad block", "panic: bad block", "t"},
		"panics without a message": {2, "", "", "t"},
		"another panic":            {2, "panic: unknown backend", "panic: bad block", "a"},
		"errors without a message": {1, "", "", "a"},
	} {
		f := world{pods: "aat", proven: "aaa", change: v1alpha1.RolloutAccepted, irreversible: true}.facts()
		for o, message := range []string{c.others, c.others, c.own} {
			unit := f.states.ByOrdinal[o]
			unit.Pod = podIn(corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: c.code, Message: message}})
			f.states.ByOrdinal[o] = unit
		}
		require.Equal(t, c.want, f.BaseRevision(0), name)
	}
}

func TestOnlyARunWithoutAUserRevertsAFailedTemplateThatHasTheImage(t *testing.T) {
	t.Parallel()
	for late, want := range map[bool]string{true: "a0", false: ""} {
		f := world{pods: "aaa", each: true, change: v1alpha1.RolloutFailed}.facts()
		plans := f.UpdatesToDeploy(ImageDeployment{Image: "v1", ChainResumed: true, FinishesEarlierUpgrade: late, Nodes: roster.Ordinals{0}, HaltedNodes: roster.Ordinals{0}})
		require.Equal(t, want, plans[0].BaseRevision)
	}
}

func TestALaterTemplateDoesNotFailWithItsNodesRevision(t *testing.T) {
	t.Parallel()
	for _, each := range []bool{false, true} {
		f := world{pods: "ttb", each: each}.facts()
		failed := f.states.ByOrdinal[2].PodRevision
		require.Equal(t, []string{failed}, f.RevisionsOfSameChange(2, failed))
	}
}
