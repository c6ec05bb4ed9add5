package plan_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// unitWith is a validator whose pod and template have one image and one revision.
func unitWith(image, revision string) workload.Unit {
	pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Image: image}}}}
	return workload.Unit{Asked: true, Pod: pod, Image: image, Revision: revision, Template: revision}
}

func TestAStagedImageIsNotCopied(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		copied, own, upgrade string
		refused              bool
	}{
		"the image of the upgrade":             {copied: "v2", upgrade: "v2", refused: true},
		"a new image, and an upgrade for any":  {copied: "v2", refused: true},
		"its own StatefulSet has the image":    {copied: "v1", own: "v2", upgrade: "v2", refused: true},
		"the running image":                    {copied: "v1"},
		"an image that the upgrade is not for": {copied: "v1.1", upgrade: "v2"},
		"no StatefulSet is copied":             {},
	} {
		n := network()
		n.Spec.Upgrades = []v1alpha1.UpgradeSpec{{Name: "next", Image: c.upgrade}}
		u := &workload.Units{Order: roster.OrderOf(n), CopyImage: c.copied, Each: map[int]workload.Unit{0: unitWith("v1", "a"), 1: {Image: c.own}}}
		require.Equal(t, c.refused, plan.RefuseCopy(n, u, roster.Ordinals{0, 1}) != nil, name)
	}
}

func TestTheRevisionThatGetsAnUpgradesImage(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		pods, image        string // a letter for each pod's revision; the template's is t
		failed, superseded []string
		jailed, onTrial    bool // the last validator
		want               string
	}{
		"every pod has the template":       {pods: "ttt", image: "v2"},
		"an untried template":              {pods: "aaa", image: "v2", want: "a"},
		"the most common revision":         {pods: "abb", image: "v2", want: "b"},
		"half of the pods":                 {pods: "aatt", image: "v2", want: "a"},
		"most pods have the template":      {pods: "att", image: "v2"},
		"most pods have a failed template": {pods: "att", image: "v2", failed: []string{"t"}, want: "a"},
		"the template has the image":       {pods: "aaa", image: "v1"},
		"a run without an image":           {pods: "aaa"},
		"one pod has migrated":             {pods: "aat", image: "v2", superseded: []string{"a"}},
		"a migration and a later edit":     {pods: "aab", image: "v2", superseded: []string{"a"}, want: "b"},
		"a migration that has failed":      {pods: "aat", image: "v2", superseded: []string{"a"}, failed: []string{"t"}, want: "a"},
		"only a jailed validator has it":   {pods: "aat", image: "v2", superseded: []string{"a"}, jailed: true, want: "a"},
		"its trial has no result":          {pods: "aat", image: "v2", superseded: []string{"a"}, onTrial: true, want: "a"},
		"no migrated pod is left":          {pods: "aaa", image: "v2", superseded: []string{"a"}, want: "a"},
	} {
		n, u := network(), &workload.Units{Set: &appsv1.StatefulSet{}, Each: map[int]workload.Unit{}}
		n.Status.FailedRevisions, n.Status.SupersededRevisions = c.failed, c.superseded
		for o, revision := range c.pods {
			u.Each[o] = workload.Unit{Image: "v1", Revision: string(revision), Template: "t"}
			n.Status.Roster = append(n.Status.Roster, v1alpha1.RosterEntry{Ordinal: int32(o), Power: 1})
		}
		if last := &n.Status.Roster[len(c.pods)-1]; c.jailed {
			last.Power = 0
		} else if c.onTrial {
			last.Transition = &v1alpha1.Transition{Kind: v1alpha1.TransitionRestart, FromRevision: "b", ToRevision: "t"}
		}
		require.Equal(t, c.want, plan.RunningRevision(n, u, 0, c.image), name)
	}
}

func TestATrialStaysUnprovenWhenAnUpgradeOrARecoverySupersedesIt(t *testing.T) {
	t.Parallel()
	for _, kind := range []v1alpha1.TransitionKind{v1alpha1.TransitionUpgrade, v1alpha1.TransitionRecover} {
		n, u := network(), &workload.Units{Set: &appsv1.StatefulSet{}, Each: map[int]workload.Unit{}}
		n.Status.SupersededRevisions = []string{"a"}
		for o, revision := range []string{"a", "a", "t"} {
			unit := unitWith("v1", revision)
			unit.Template, unit.Pod.UID = "t", "pod"
			u.Each[o] = unit
			superseding := &v1alpha1.Transition{Kind: kind, FromRevision: "a", Pod: "pod"}
			n.Status.Roster = append(n.Status.Roster, v1alpha1.RosterEntry{Ordinal: int32(o), Power: 1, Transition: superseding})
		}
		require.Equal(t, "a", plan.RunningRevision(n, u, 0, "v2"), kind)
		n.Status.Roster[2].Transition.FromRevision = "t"
		require.Empty(t, plan.RunningRevision(n, u, 0, "v2"), "%s: the template was proven before", kind)
	}
}

func TestARecoveryDeploysNoImageFromBeforeAnUpgrade(t *testing.T) {
	t.Parallel()
	n := rostered(1)
	n.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: "second", Applied: true, PreviousImages: []string{"v1"}}}
	u := &workload.Units{Order: roster.OrderOf(n), Each: map[int]workload.Unit{0: unitWith("v2", "a")}}
	require.NoError(t, plan.RefuseRecovery(n, u, roster.Ordinals{0}, ""))
	require.NoError(t, plan.RefuseRecovery(n, u, roster.Ordinals{0}, "v2-fixed"))
	require.ErrorContains(t, plan.RefuseRecovery(n, u, roster.Ordinals{0}, "v1"), `predates upgrade "second"`)
}

func TestOnlyAMovedValidatorThatMissedAnUpgradeIsToBeRemoved(t *testing.T) {
	t.Parallel()
	n := rostered(2)
	n.Status.Roster[1].State = v1alpha1.BondState(chain.Moved)
	n.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: "second", PreviousImages: []string{"v1"}}}
	u := &workload.Units{Order: roster.OrderOf(n), Each: map[int]workload.Unit{0: unitWith("v1", "a"), 1: unitWith("v1", "a")}}
	require.ErrorContains(t, plan.RefuseRevision(n, u, 0, "a", chain.Upgrade{}), "kubectl rollcall upgrade")
	require.ErrorContains(t, plan.RefuseRevision(n, u, 1, "a", chain.Upgrade{}), "restore the temporary key", "its key is yet to arrive")
	n.Status.Roster[1].RemoteSigner = true
	require.ErrorContains(t, plan.RefuseRevision(n, u, 1, "a", chain.Upgrade{}), "kubectl rollcall remove validator-1")
}

func TestAMemberAboveTheReplicasHasNoPendingTemplate(t *testing.T) {
	t.Parallel()
	u := running(4).replicas(1).Units
	u.Each = map[int]workload.Unit{0: {Asked: true, Image: "chain:v1", Revision: "v1", Template: "v1"}}
	require.Empty(t, plan.RunningRevision(network(), u, 3, "chain:v2"))
}

func TestAnImageFromBeforeAnUpgradeIsNotCopied(t *testing.T) {
	t.Parallel()
	n := network()
	n.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: "second", Applied: true, PreviousImages: []string{"v1"}}}
	u := &workload.Units{Order: roster.OrderOf(n), CopyImage: "v1", Each: map[int]workload.Unit{0: unitWith("v2", "a")}}
	require.NoError(t, plan.RefuseCopy(n, u, roster.Ordinals{0}))
	require.ErrorContains(t, plan.RefuseCopy(n, u, roster.Ordinals{0, 1}), `predates upgrade "second"`)
}

func TestNoRestartLiftsAPinThatAnotherPodNeeds(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		override        workload.Override
		other, revision string
		refused         bool
	}{
		"the other pod has migrated":       {workload.OverridePinned, "new", "old", true},
		"the other pod is missing":         {workload.OverridePinned, "", "old", true},
		"both pods have the old revision":  {workload.OverridePinned, "old", "old", false},
		"the restart deploys the template": {workload.OverridePinned, "new", "new", false},
		"no pin":                           {"", "new", "old", false},
	} {
		n := network()
		u := &workload.Units{Order: roster.OrderOf(n), Set: &appsv1.StatefulSet{}, Each: map[int]workload.Unit{}}
		for o, revision := range []string{"old", c.other} {
			u.Each[o] = workload.Unit{Asked: true, Revision: revision, Current: "old", Template: "new", Override: c.override}
		}
		require.Equal(t, c.refused, plan.RefuseRevision(n, u, 0, c.revision, chain.Upgrade{}) != nil, name)
	}
}
