package restart

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestWhichPauseYieldsToAHaltHeight(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		ahead int64
		pause time.Duration
		want  bool
	}{
		"not the timeout for an absent proposer": {50, 15 * time.Second, false},
		"a pause at the height":                  {1, 15 * time.Second, true},
		"a confirmed halt":                       {50, time.Minute, true},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.LastBlock = steptest.StartHeight
			f.Network.Spec.Upgrades = []v1alpha1.UpgradeSpec{plan.HaltHeightUpgradeSpec(steptest.StartHeight+c.ahead, "chain:v2")}
			g := runnerOn(t, f)
			pulse := g.session.MonitorBlocks(t.Context())
			time.Sleep(c.pause)
			_, err := g.TakeCensus(t.Context())
			require.NoError(t, err)
			require.True(t, pulse.IsHaltSuspected())
			require.Equal(t, c.want, g.IsUpgradeWaiting(t.Context(), pulse))
		})
	}
}

func TestOnlyAPodFromBeforeAnUpgradeStraggles(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Upgrades = []v1alpha1.UpgradeSpec{{Name: "v2"}}
	n.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: "v2", PreviousRevisions: []string{"before"}}}
	s := &step.Session{}
	s.Network = n
	g, exit := &Runner{session: s}, &corev1.ContainerStateTerminated{Message: `UPGRADE "v2" NEEDED at height: 50: `}
	pod := &corev1.Pod{Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{State: corev1.ContainerState{Terminated: exit}}}}}
	require.True(t, g.lagsBehindUpgrade(workload.NodeState{Pod: pod, PodRevision: "before"}))
	require.False(t, g.lagsBehindUpgrade(workload.NodeState{Pod: pod, PodRevision: "wrong image"}), "a rollback is its remedy")
}

func TestOnlyANodeThatHasHaltedForASupersededUpgradeNeedsAResync(t *testing.T) {
	t.Parallel()
	for upgrade, needsResync := range map[string]bool{"v2": true, "v3": false, "v4": false} {
		steptest.Run(t, upgrade, func(t *testing.T, f *steptest.Fake) {
			f.Network.Spec.Upgrades = []v1alpha1.UpgradeSpec{{Name: "v2"}, {Name: "v3"}, {Name: "v4"}}
			f.Network.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: "v2", Height: 50}, {Name: "v3", Height: 90}}
			f.RecordRestart(0)
			exit := &corev1.ContainerStateTerminated{Message: `UPGRADE "` + upgrade + `" NEEDED at height: 50: `}
			pod := &corev1.Pod{Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{State: corev1.ContainerState{Terminated: exit}}}}}
			s := f.Session(t)
			runner := New(s, steptest.DefaultTimeouts)

			err := s.StoreStalls(t.Context(), runner.haltedForUpgradeError(0, workload.NodeState{Pod: pod}))
			require.ErrorIs(t, err, ErrInconclusive)
			require.Equal(t, needsResync, runner.PendingTransition(0).Stalled != "")
			require.Equal(t, needsResync, strings.Contains(err.Error(), "rollcall resync"), "%v", err)
		})
	}
}

func TestTheHintForANodeThatHasHaltedForAnUpgrade(t *testing.T) {
	t.Parallel()
	n, s := &v1alpha1.ValidatorNetwork{}, &step.Session{}
	s.Network = n
	g, unit := &Runner{session: s}, steptest.New(1).Validators[0].NodeState
	require.Contains(t, g.upgradeAdvice(unit).String(), "IMAGE")

	n.Spec.Upgrades = []v1alpha1.UpgradeSpec{{Name: "v2", Image: "chain:v2"}}
	require.Contains(t, g.upgradeAdvice(unit).String(), "rollcall upgrade")
	require.NotContains(t, g.upgradeAdvice(unit).String(), "IMAGE", "the entry has the image")

	n.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionUpgradeUnprepared, Status: metav1.ConditionTrue, Message: "an obstacle"}}
	require.Contains(t, g.upgradeAdvice(unit).String(), "an obstacle")

	n.Status.Conditions[0].Status = metav1.ConditionFalse
	require.NotContains(t, g.upgradeAdvice(unit).String(), "an obstacle")
}

func TestOnlyTheBinaryOfAStartedUpgradeIsExcusedForExitingTooEarly(t *testing.T) {
	t.Parallel()
	s := &step.Session{}
	s.Network = &v1alpha1.ValidatorNetwork{}
	s.Network.Spec.Upgrades = []v1alpha1.UpgradeSpec{{Name: "v2"}, {Name: "v3"}}
	s.Network.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: "v2"}}
	for message, want := range map[string]bool{
		`BINARY UPDATED BEFORE TRIGGER! UPGRADE "v2"`: true,
		`BINARY UPDATED BEFORE TRIGGER! UPGRADE "v3"`: false,
		`BINARY UPDATED BEFORE TRIGGER!`:              false,
		`UPGRADE "v2" NEEDED at height: 50`:           false,
	} {
		pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "node"}}}}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{
			{Name: "node", State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 1, Message: message}}},
		}
		require.Equal(t, want, (&Runner{session: s}).isBelowAppliedUpgrade(pod), message)
	}
}
