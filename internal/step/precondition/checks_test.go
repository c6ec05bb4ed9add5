package precondition

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// revision stores a ControllerRevision that was created in some hour.
func revision(t *testing.T, name string, hour int, spec corev1.PodSpec) change {
	t.Helper()
	raw, err := json.Marshal(appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Template: corev1.PodTemplateSpec{Spec: spec}}})
	require.NoError(t, err)
	meta := metav1.ObjectMeta{Name: name, CreationTimestamp: metav1.Date(2026, 1, 1, hour, 0, 0, 0, time.UTC)}
	return func(f *fakeNetwork) {
		f.objects = append(f.objects, &appsv1.ControllerRevision{ObjectMeta: meta, Data: runtime.RawExtension{Raw: raw}})
	}
}

// pendingTemplate returns the units of a validator that runs revision v-running with image v1, while v-pending has an image.
func pendingTemplate(s *step.Session, image string) *workload.NodeStates {
	return &workload.NodeStates{Layout: s.Layout, SharedStatefulSet: &appsv1.StatefulSet{}, ByOrdinal: map[int]workload.NodeState{0: {
		ExpectsPod: true, IsOutdated: true, Pod: &corev1.Pod{Spec: podSpec(true, true)},
		PodRevision: "v-running", CurrentRevision: "v-running", NextPodRevision: "v-running", TemplateRevision: "v-pending", TemplateImage: image,
	}}}
}

func TestWhichChecksApply(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		check              Check
		action             Action
		inPlan, beforehand bool
	}{
		"a check of every action":            {Check{}, Stop, true, true},
		"a check of a part of the action":    {Check{Action: Start}, Replace, true, true},
		"a check of another action":          {Check{Action: Start}, Stop, false, false},
		"a check of a larger action":         {Check{Action: Replace}, Stop, false, false},
		"a waiver":                           {Check{Waivers: Waivers{Restart: "a reason"}}, Stop, false, false},
		"the waiver of another purpose":      {Check{Waivers: Waivers{Resync: "a reason"}}, Stop, true, true},
		"a waiver of the repetition":         {Check{Waivers: Waivers{Restart: checkedByPlan}}, Stop, true, false},
		"a check that needs the plan's data": {Check{OnlyInPlan: true}, Stop, true, false},
	} {
		require.Equal(t, c.inPlan, c.check.appliesTo(Subject{Purpose: Restart, Action: c.action, Plan: &Plan{}}), name)
		require.Equal(t, c.beforehand, c.check.appliesTo(Subject{Purpose: Restart, Action: c.action}), name)
	}
}

func TestAPodIsStoppedOnlyWithARecord(t *testing.T) {
	t.Parallel()
	stop := func(purpose Purpose, changes ...change) error {
		return CheckAll(t.Context(), Subject{Session: sessionWith(changes...), Purpose: purpose, Action: Stop})
	}
	require.ErrorContains(t, stop(Restart), "no transition records its replacement")
	require.NoError(t, stop(Restart, inTransition(v1alpha1.Transition{})))
	require.NoError(t, stop(Scaling))
}

func TestARevisionWithoutTheKeyIsNotStarted(t *testing.T) {
	t.Parallel()
	s := sessionWith(revision(t, "v-running", 1, podSpec(true, true)), revision(t, "v-pending", 2, podSpec(false, true)))
	u, keyless := pendingTemplate(s, "v1"), answer{fault.Refused, "does not mount the key"}
	firstPod := &workload.NodeStates{Layout: s.Layout, ByOrdinal: map[int]workload.NodeState{0: {PodRevision: "v-running", NextPodRevision: "v-pending", TemplateRevision: "v-pending"}}}
	waived := &Plan{Restart: restartcheck.Restart{Revision: "v-pending", SkippedChecks: []diag.Check{diag.KeyMount}}}
	for name, c := range map[string]struct {
		subject Subject
		want    answer
	}{
		"the running revision":       {Subject{Action: Replace, NodeStates: u, Revision: "v-running"}, admitted},
		"the pending template":       {Subject{Action: Replace, NodeStates: u, Revision: "v-pending"}, keyless},
		"a plan with an exception":   {Subject{Action: Replace, NodeStates: u, Revision: "v-pending", Plan: waived}, admitted},
		"the first pod":              {Subject{Action: Start, NodeStates: firstPod, Plan: waived}, keyless},
		"the return of a moved node": {Subject{Action: Start}, admitted},
	} {
		c.subject.Session = s
		c.want.require(t, checkKeyMounted(t.Context(), c.subject), name)
		if c.subject.Action == Replace {
			c.want.require(t, checkPodCanStart(t.Context(), c.subject), name)
		}
	}
}

func TestAPodWhoseDataWouldBeLostIsReplacedOnlyIfTheDataIsNotNeeded(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		purpose Purpose
		kind    v1alpha1.TransitionKind
		want    answer
	}{
		"a restart":                {Restart, v1alpha1.TransitionRestart, answer{fault.Refused, "loses the chain data"}},
		"a scale-down":             {SurplusPodRemoval, v1alpha1.TransitionRestart, admitted},
		"a redial during a resync": {Reconnect, v1alpha1.TransitionResync, admitted},
	} {
		s := sessionWith(revision(t, "v-running", 1, podSpec(true, false)), inTransition(v1alpha1.Transition{Kind: c.kind}))
		subject := Subject{Session: s, Purpose: c.purpose, NodeStates: pendingTemplate(s, "v1"), Revision: "v-running"}
		c.want.require(t, requireDataSurvives(t.Context(), subject), name)
	}
}

func TestATemplateFromBeforeAnUpgradeIsNotDeployed(t *testing.T) {
	t.Parallel()
	upgrade := func(image string, replaced ...string) change {
		return func(f *fakeNetwork) {
			f.network.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: "last", Image: image, PreviousRevisions: replaced}}
		}
	}
	upgraded, older := upgrade("v2", "v-replaced"), answer{fault.Refused, "is older than the one that upgrade"}
	for name, c := range map[string]struct {
		changes []change
		hour    int // of the template; the replaced revision has 5
		image   string
		keep    bool // the running revision
		own     bool
		want    answer
	}{
		"an older template":                   {changes: []change{upgraded}, hour: 4, image: "v0", want: older},
		"a newer template":                    {changes: []change{upgraded}, hour: 6, image: "v0"},
		"it has the running image":            {changes: []change{upgraded}, hour: 4, image: "v1"},
		"it has the image of the upgrade":     {changes: []change{upgraded}, hour: 4, image: "v2"},
		"the pod keeps its revision":          {changes: []change{upgraded}, hour: 4, image: "v0", keep: true},
		"the operation has its own rules":     {changes: []change{upgraded}, hour: 4, image: "v0", own: true},
		"no upgrade":                          {hour: 4, image: "v0"},
		"an upgrade of another StatefulSet":   {changes: []change{upgrade("v2", "w-replaced")}, hour: 4, image: "v0"},
		"an upgrade of this one and another":  {changes: []change{upgrade("v2", "w-replaced", "v-replaced")}, hour: 4, image: "v0", want: older},
		"the replaced revision is deleted":    {changes: []change{upgrade("v2", "v-deleted")}, hour: 4, image: "v0"},
		"no permission to read the revisions": {changes: []change{upgraded, failing("controllerrevisions", errForbidden)}, hour: 4, image: "v0"},
		"the API server does not report them": {changes: []change{upgraded, failing("controllerrevisions", errTimeout)}, hour: 4, image: "v0", want: unknown},
	} {
		s := sessionWith(append(c.changes,
			revision(t, "v-running", 3, corev1.PodSpec{}),
			revision(t, "v-replaced", 5, corev1.PodSpec{}),
			revision(t, "v-pending", c.hour, corev1.PodSpec{}))...)
		subject := Subject{Session: s, NodeStates: pendingTemplate(s, c.image), Revision: "v-pending", Plan: &Plan{RevisionChecked: c.own}}
		if c.keep {
			subject.Revision = "v-running"
		}
		c.want.require(t, checkRevision(t.Context(), subject), name)
	}
}

// The session is not a pod, so an inspection that starts is refused.
func TestWhenAStopNeedsAnInspection(t *testing.T) {
	t.Parallel()
	notInspected := answer{fault.Refused, "this process is not in a pod"}
	onLostNode := answer{fault.Refused, "does not respond"}
	for name, c := range map[string]struct {
		action       Action
		plan         *Plan
		kind         v1alpha1.TransitionKind
		dryRun, lost bool
		want         answer
	}{
		"a restart":                           {action: Replace, want: notInspected},
		"its plan":                            {action: Replace, plan: &Plan{}, want: notInspected},
		"its dry run":                         {action: Replace, plan: &Plan{}, dryRun: true},
		"the plan of a resync":                {action: Replace, plan: &Plan{}, kind: v1alpha1.TransitionResync, want: notInspected},
		"a redial during a resync":            {action: Replace, kind: v1alpha1.TransitionResync},
		"a restart on a lost Kubernetes node": {action: Replace, lost: true, want: onLostNode},
		"the plan of that restart":            {action: Replace, plan: &Plan{}, lost: true},
		"the plan of a scale-down there":      {action: Stop, plan: &Plan{}, lost: true, want: onLostNode},
	} {
		spec := podSpec(true, true)
		spec.Containers[0].Command = []string{"/start.sh"}
		s := sessionWith(revision(t, "v-running", 1, spec), inTransition(v1alpha1.Transition{Kind: c.kind}))
		s.Network.Spec.Chain.Adapter, s.Common.DryRun = "cosmos", c.dryRun
		states := pendingTemplate(s, "v1")
		status := &states.ByOrdinal[0].Pod.Status
		status.ContainerStatuses = []corev1.ContainerStatus{{Name: "node", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}}
		if c.lost {
			status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse}, {Type: corev1.ContainersReady, Status: corev1.ConditionTrue}}
		}
		subject := Subject{Session: s, Action: c.action, Plan: c.plan, NodeStates: states}
		c.want.require(t, requireDataOnVolume(t.Context(), subject), name)

		transient := fault.New(fault.Transient, "etcd")
		require.Same(t, transient, notInspectedError(subject, transient), "a retry may help")
	}
}

func TestOnlyLowerReplicasEndangerAClaim(t *testing.T) {
	t.Parallel()
	byFlux := workload.NodeState{Settings: workload.Settings{DeletesClaimsWhenScaled: true, GitOps: workload.GitOpsState{Tool: "Flux"}}}
	states := &workload.NodeStates{Layout: sessionWith().Layout, ByOrdinal: map[int]workload.NodeState{0: byFlux}}
	require.ErrorContains(t, requireClaimsKept(t.Context(), Subject{Action: Stop, NodeStates: states}), "whenScaled")
	require.NoError(t, requireClaimsKept(t.Context(), Subject{Action: Replace, NodeStates: states}))
}
