package plan_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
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
func unitWith(image, revision string) workload.NodeState {
	pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Image: image}}}}
	return workload.NodeState{ExpectsPod: true, Pod: pod, TemplateImage: image, PodRevision: revision, TemplateRevision: revision}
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
		u := &workload.NodeStates{Layout: roster.LayoutOf(n), CopySourceImage: c.copied, ByOrdinal: map[int]workload.NodeState{0: unitWith("v1", "a"), 1: {TemplateImage: c.own}}}
		require.Equal(t, c.refused, plan.CheckStatefulSetsMayStart(n, u, roster.Ordinals{0, 1}) != nil, name)
	}
}

func TestAFailedTemplateIsNotCopied(t *testing.T) {
	t.Parallel()
	pending := func(revision string) workload.NodeState {
		state := unitWith("v1", "old")
		state.TemplateRevision, state.IsOutdated = revision, true
		return state
	}
	deployed, stopped := unitWith("v1", "old"), workload.NodeState{TemplateImage: "v1"}
	for name, c := range map[string]struct {
		source, other, joiner workload.NodeState
		refusal               string
	}{
		"the source has failed":                   {source: pending("failed"), other: deployed, refusal: "would get from StatefulSet node-a"},
		"the source is stopped, another failed":   {source: stopped, other: pending("failed"), refusal: "node-b, and StatefulSet node-a"},
		"the source runs, another failed":         {source: deployed, other: pending("failed")},
		"the source is stopped, after a revert":   {source: stopped, other: deployed},
		"the source is stopped, after a fix":      {source: stopped, other: pending("fixed")},
		"the source is stopped and is not copied": {source: stopped, other: pending("failed"), joiner: stopped},
	} {
		n := &v1alpha1.ValidatorNetwork{}
		n.Spec.Workload = v1alpha1.WorkloadSpec{StatefulSet: "node-{name}", Names: []string{"a", "b", "c"}, Template: "node-a"}
		n.Status.FailedRevisions = []string{"failed"}
		u := &workload.NodeStates{Layout: roster.LayoutOf(n), CopySourceImage: "v1", ByOrdinal: map[int]workload.NodeState{0: c.source, 1: c.other, 2: c.joiner}}
		err := plan.CheckStatefulSetsMayStart(n, u, roster.Ordinals{1, 2})
		if c.refusal == "" {
			assert.NoError(t, err, name)
		} else {
			assert.ErrorContains(t, err, c.refusal, name)
		}
	}
}

func TestARecoveryDeploysNoImageFromBeforeAnUpgrade(t *testing.T) {
	t.Parallel()
	n := rostered(1)
	n.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: "second", Applied: true, PreviousImages: []string{"v1"}}}
	u := &workload.NodeStates{Layout: roster.LayoutOf(n), ByOrdinal: map[int]workload.NodeState{0: unitWith("v2", "a")}}
	require.NoError(t, plan.CheckRecovery(n, u, roster.Ordinals{0}, ""))
	require.NoError(t, plan.CheckRecovery(n, u, roster.Ordinals{0}, "v2-fixed"))
	require.ErrorContains(t, plan.CheckRecovery(n, u, roster.Ordinals{0}, "v1"), `predates upgrade "second"`)
}

func TestOnlyAMovedValidatorThatMissedAnUpgradeIsToBeRemoved(t *testing.T) {
	t.Parallel()
	n := rostered(2)
	n.Status.Roster[1].State = v1alpha1.BondState(chain.Moved)
	n.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: "second", PreviousImages: []string{"v1"}}}
	u := &workload.NodeStates{Layout: roster.LayoutOf(n), ByOrdinal: map[int]workload.NodeState{0: unitWith("v1", "a"), 1: unitWith("v1", "a")}}
	require.ErrorContains(t, plan.CheckRevision(n, u, 0, "a", chain.Upgrade{}), "kubectl rollcall upgrade")
	require.ErrorContains(t, plan.CheckRevision(n, u, 1, "a", chain.Upgrade{}), "restore the temporary key", "its key is yet to arrive")
	n.Status.Roster[1].RemoteSigner = true
	require.ErrorContains(t, plan.CheckRevision(n, u, 1, "a", chain.Upgrade{}), "kubectl rollcall remove validator-1")
}

func TestAnImageFromBeforeAnUpgradeIsNotCopied(t *testing.T) {
	t.Parallel()
	n := network()
	n.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: "second", Applied: true, PreviousImages: []string{"v1"}}}
	u := &workload.NodeStates{Layout: roster.LayoutOf(n), CopySourceImage: "v1", ByOrdinal: map[int]workload.NodeState{0: unitWith("v2", "a")}}
	require.NoError(t, plan.CheckStatefulSetsMayStart(n, u, roster.Ordinals{0}))
	require.ErrorContains(t, plan.CheckStatefulSetsMayStart(n, u, roster.Ordinals{0, 1}), `predates upgrade "second"`)
}

func TestNoRestartLiftsAPinThatAnotherPodNeeds(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		override        workload.OnDeleteReason
		other, revision string
		refused         bool
	}{
		"the other pod has migrated":       {workload.OnDeleteForPin, "new", "old", true},
		"the other pod is missing":         {workload.OnDeleteForPin, "", "old", true},
		"both pods have the old revision":  {workload.OnDeleteForPin, "old", "old", false},
		"the restart deploys the template": {workload.OnDeleteForPin, "new", "new", false},
		"no pin":                           {"", "new", "old", false},
	} {
		n := network()
		u := &workload.NodeStates{Layout: roster.LayoutOf(n), SharedStatefulSet: &appsv1.StatefulSet{}, ByOrdinal: map[int]workload.NodeState{}}
		for o, revision := range []string{"old", c.other} {
			u.ByOrdinal[o] = workload.NodeState{ExpectsPod: true, PodRevision: revision, CurrentRevision: "old", TemplateRevision: "new", OnDeleteReason: c.override}
		}
		require.Equal(t, c.refused, plan.CheckRevision(n, u, 0, c.revision, chain.Upgrade{}) != nil, name)
	}
}

func TestOnlyAStakedValidatorStartsWithAnImageFromBeforeAnUpgrade(t *testing.T) {
	t.Parallel()
	for status, refused := range map[chain.Status]bool{chain.Unstaked: true, chain.Unstaking: true, chain.Bonded: false, chain.Jailed: false, chain.Moved: false} {
		n := network()
		n.Status.Roster = []v1alpha1.RosterEntry{{Ordinal: 1, State: v1alpha1.BondState(status)}}
		n.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: "second", Applied: true, PreviousImages: []string{"v1"}}}
		u := &workload.NodeStates{Layout: roster.LayoutOf(n), CopySourceImage: "v2", ByOrdinal: map[int]workload.NodeState{0: unitWith("v2", "a"), 1: {TemplateImage: "v1"}}}
		require.Equal(t, refused, plan.CheckStatefulSetsMayStart(n, u, roster.Ordinals{0, 1}) != nil, status)
	}
}

func TestAPodWithTheImageOfAFutureUpgradeIsNotStaked(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		member, joiner, upgrade string
		cosmovisor, refused     bool
	}{
		"the image of the upgrade":             {member: "v1", joiner: "v2", upgrade: "v2", refused: true},
		"a new image, and an upgrade for any":  {member: "v1", joiner: "v2", refused: true},
		"the same with Cosmovisor":             {member: "v1", joiner: "v2", cosmovisor: true},
		"an image that the upgrade is not for": {member: "v1", joiner: "v1.1", upgrade: "v2"},
		"the image of a member":                {member: "v2", joiner: "v2", upgrade: "v2"},
		"no member runs here":                  {joiner: "v2", upgrade: "v2"},
		"no pod yet":                           {member: "v1"},
	} {
		n, f := network(), running(1).spares(1)
		n.Spec.Upgrades = []v1alpha1.UpgradeSpec{{Name: "next", Image: c.upgrade}}
		for o, image := range []string{c.member, c.joiner} {
			f.Get(o).Pod = nil
			if image != "" {
				f.Get(o).Pod = unitWith(image, "a").Pod
			}
		}
		f.NodeStates.ByOrdinal[1] = workload.NodeState{RunsCosmovisor: c.cosmovisor}
		require.Equal(t, c.refused, plan.CheckPodTemplateBeforeStake(n, f.Census, *f.Get(1)) != nil, name)
	}
}
