package readiness

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// What a pod's status says, as the scheduler and the kubelet write it.
func unscheduled() corev1.PodStatus {
	return corev1.PodStatus{Phase: corev1.PodPending, Conditions: []corev1.PodCondition{
		{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable, Message: "0/3 nodes are available"},
	}}
}

func waits(reason, message string, restarts int32) corev1.PodStatus {
	return corev1.PodStatus{Phase: corev1.PodPending, ContainerStatuses: []corev1.ContainerStatus{{
		Name: "node", RestartCount: restarts, State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason, Message: message}},
	}}}
}

func runs(restarts int32) corev1.PodStatus {
	return corev1.PodStatus{Phase: corev1.PodRunning, ContainerStatuses: []corev1.ContainerStatus{{
		Name: "node", RestartCount: restarts, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}},
	}}}
}

func TestOnlyWhatWaitingCantEndIsTakenBackSoon(t *testing.T) {
	t.Parallel()
	const after, limit = 45 * time.Second, 10 * time.Minute
	gone := waits("ErrImagePull", `rpc error: code = NotFound desc = failed to resolve reference "x": x: not found`, 0)
	backOff := waits("ImagePullBackOff", `Back-off pulling image "x"`, 0)
	busy := waits("ErrImagePull", "unexpected status from HEAD request: 429 Too Many Requests", 0)
	crash := func(n int32) corev1.PodStatus {
		return waits("CrashLoopBackOff", "back-off 1m20s restarting failed container", n)
	}
	creating := waits("ContainerCreating", "", 0)
	for name, c := range map[string]struct {
		looks   []corev1.PodStatus // half a minute apart
		event   workload.Diagnosis
		failed  string // in its words; empty when it is still waited for
		overdue string // the same at the end of the time
	}{
		"a machine that comes late":                    {looks: []corev1.PodStatus{unscheduled(), unscheduled(), unscheduled(), unscheduled()}, overdue: "still failing after 10m0s: pod validator-4 cannot be scheduled: 0/3 nodes"},
		"a machine that came":                          {looks: []corev1.PodStatus{unscheduled(), unscheduled(), runs(0)}},
		"an image that is missing":                     {looks: []corev1.PodStatus{gone, backOff, gone, backOff}, failed: "x: not found", overdue: "x: not found"},
		"an image that came within the time":           {looks: []corev1.PodStatus{gone, backOff, runs(0)}},
		"a registry that is busy":                      {looks: []corev1.PodStatus{busy, backOff, backOff, backOff}, overdue: "429"},
		"a container that fails again and again":       {looks: []corev1.PodStatus{crash(1), runs(2), crash(2), crash(3), runs(4)}, overdue: "CrashLoopBackOff"},
		"a container that failed a few times and runs": {looks: []corev1.PodStatus{crash(3), crash(4), runs(4), runs(4), runs(4), runs(4)}},
		"a volume that is late":                        {looks: []corev1.PodStatus{creating, creating, creating, creating}, event: workload.Diagnosis{Text: "Multi-Attach error", Persistence: workload.ProblemTemporary}, overdue: "Multi-Attach"},
		"a volume of a Secret that is missing":         {looks: []corev1.PodStatus{creating, creating, creating, creating}, event: workload.Diagnosis{Text: `secret "k" not found`, Persistence: workload.ProblemPermanent}, failed: `secret "k"`, overdue: `secret "k"`},
		"a node that syncs":                            {looks: []corev1.PodStatus{runs(0), runs(0), runs(0), runs(0)}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newStartErrorTracker(after, roster.Layout{}, func(context.Context, *corev1.Pod) workload.Diagnosis { return c.event })
			now := time.Unix(0, 0)
			for _, look := range c.looks {
				now = now.Add(30 * time.Second)
				k.observe(t.Context(), map[int]*corev1.Pod{4: {ObjectMeta: metav1.ObjectMeta{Name: "validator-4", UID: "a"}, Status: look}}, roster.Ordinals{4}, now)
			}
			for want, got := range map[string]*StuckError{c.failed: k.permanentFailure(now), c.overdue: k.failureAfterTimeout(limit)} {
				if want == "" {
					continue
				}
				require.NotNil(t, got)
				require.Equal(t, 4, got.Ordinal)
				require.ErrorContains(t, got, "validator-4 failed to start: ")
				require.ErrorContains(t, got, want)
			}
			require.Equal(t, c.failed != "", k.permanentFailure(now) != nil, "given up soon")
			require.Equal(t, c.overdue != "", k.failureAfterTimeout(limit) != nil, "taken back at the end")
		})
	}
}

func TestTheHintIsTheCommandThatShowsTheCause(t *testing.T) {
	t.Parallel()
	for command, status := range map[string]corev1.PodStatus{
		"kubectl -n net describe pod validator-4":            unscheduled(),
		"kubectl -n net logs validator-4 -c node --previous": waits("CrashLoopBackOff", "back-off 10s", 1),
	} {
		k := newStartErrorTracker(time.Minute, roster.Layout{}, nil)
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "net", Name: "validator-4"}, Status: status}
		k.observe(t.Context(), map[int]*corev1.Pod{4: pod}, roster.Ordinals{4}, time.Unix(0, 0))
		require.ErrorContains(t, k.failureAfterTimeout(time.Minute), command)
	}
}

func TestAPodThatWasReplacedBeginsAnew(t *testing.T) {
	t.Parallel()
	k := newStartErrorTracker(45*time.Second, roster.Layout{}, nil)
	now := time.Unix(0, 0)
	for _, uid := range []types.UID{"a", "b"} {
		k.observe(t.Context(), map[int]*corev1.Pod{4: {ObjectMeta: metav1.ObjectMeta{UID: uid}, Status: waits("InvalidImageName", "bad", 0)}}, roster.Ordinals{4}, now)
		require.Nil(t, k.permanentFailure(now), uid)
		now = now.Add(time.Minute)
	}
	require.NotNil(t, k.permanentFailure(now))
}

func TestANewPodIsNotReportedWhileItsClaimBinds(t *testing.T) {
	t.Parallel()
	k, created := newStartErrorTracker(time.Minute, roster.Layout{}, nil), time.Unix(100, 0)
	pods := map[int]*corev1.Pod{4: {ObjectMeta: metav1.ObjectMeta{Name: "validator-4", CreationTimestamp: metav1.NewTime(created)}, Status: unscheduled()}}
	k.observe(t.Context(), pods, roster.Ordinals{4}, created.Add(time.Second))
	require.Empty(t, k.errorText(4))
	k.observe(t.Context(), pods, roster.Ordinals{4}, created.Add(preparationTime))
	require.Contains(t, k.errorText(4), "cannot be scheduled")
}

func TestAFirstCrashIsReportedButIsNoTrouble(t *testing.T) {
	t.Parallel()
	const want = "pod validator-4, container node exited 1: fake logs"
	api, exit := fake.NewClientset(), &corev1.ContainerStateTerminated{ExitCode: 1, FinishedAt: metav1.Now()}
	w := &Watcher{startErrors: newStartErrorTracker(time.Minute, roster.Layout{}, nil), explainer: &workload.Explainer{Clients: &kube.Clients{Kube: api}}}
	w.slowStarts = slowStartTracker{normalStartTime: time.Hour, pods: map[int]*slowStart{}}
	observe := func(s corev1.PodStatus) {
		s.ContainerStatuses[0].LastTerminationState.Terminated = exit
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "validator-4"}, Status: s}
		w.Observe(t.Context(), &workload.NodeStates{ByOrdinal: map[int]workload.NodeState{4: {ExpectsPod: true, Pod: pod}}}, roster.Ordinals{4})
	}
	observe(runs(1))
	require.Equal(t, want, w.ProgressText(4))
	require.Empty(t, w.StartErrorText(4))
	require.Nil(t, w.FailureAfterTimeout(time.Minute))

	observe(waits("CrashLoopBackOff", "back-off 10s", 1))
	require.Equal(t, want, w.StartErrorText(4))
	require.ErrorContains(t, w.FailureAfterTimeout(time.Minute), want)
	require.Len(t, api.Actions(), 2, "the events and the log, once")

	observe(waits("CreateContainerConfigError", `configmap "env" not found`, 1))
	require.Contains(t, w.ProgressText(4), `configmap "env" not found`)
}
