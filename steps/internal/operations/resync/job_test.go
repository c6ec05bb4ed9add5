package resync

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

func TestWhenAJobMakesWayForThePreviousData(t *testing.T) {
	t.Parallel()
	pod := func(state corev1.ContainerState) []corev1.Pod {
		return []corev1.Pod{{
			Spec:   corev1.PodSpec{Containers: []corev1.Container{{Name: "restore"}}},
			Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{Name: "restore", State: state}}},
		}}
	}
	creating := pod(corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ContainerCreating"}})
	running := pod(corev1.ContainerState{Running: &corev1.ContainerStateRunning{}})
	cause := errors.New("jailing is near")
	for name, scene := range map[string]struct {
		pods     []corev1.Pod
		report   *nodeapi.ResyncStatus
		conclude nodeapi.PreviousDataAction
		want     error
	}{
		"it has no pod":           {want: dataIntactError{cause}},
		"its volume is attached":  {pods: creating, want: dataIntactError{cause}},
		"it downloads":            {pods: running, report: &nodeapi.ResyncStatus{ID: "x", Phase: nodeapi.Downloading}, want: needsRevertError{cause}},
		"it has deleted the data": {pods: running, report: &nodeapi.ResyncStatus{ID: "x", Phase: nodeapi.Downloading, DataLost: true}, want: cause},
		"it is the return itself": {pods: creating, conclude: nodeapi.RestorePreviousData, want: cause},
	} {
		p := jobProgress(&batchv1.Job{}, scene.pods, nodeapi.ResyncRequest{ID: "x", FinalAction: scene.conclude}, scene.report)
		require.Equal(t, !errors.Is(cause, scene.want), p.canRevert, name)
		require.Equal(t, scene.want, p.abortError(cause), name)
	}
}

func TestAnEvictionNeitherFailsAJobNorHidesItsWork(t *testing.T) {
	t.Parallel()
	job, request, cause := &batchv1.Job{Status: batchv1.JobStatus{Failed: 3}}, nodeapi.ResyncRequest{ID: "x"}, errors.New("jailing is near")
	crashed := corev1.Pod{Status: corev1.PodStatus{Phase: corev1.PodFailed}}
	evicted := crashed
	evicted.Status.Conditions = []corev1.PodCondition{{Type: corev1.DisruptionTarget, Status: corev1.ConditionTrue}}
	require.NoError(t, jobProgress(job, []corev1.Pod{evicted, evicted, crashed}, request, nil).Failure)
	require.ErrorAs(t, jobProgress(job, []corev1.Pod{crashed, crashed, crashed}, request, nil).Failure, new(needsRevertError))
	require.Equal(t, needsRevertError{cause}, jobProgress(job, nil, request, nil).abortError(cause))
}

func TestRunAsTakesOnlyAUserID(t *testing.T) {
	t.Parallel()
	for _, given := range []string{"root", "-1", "1000:1000", "2147483648"} {
		_, err := Source{RunAs: given}.Request()
		require.ErrorContains(t, err, "is not a user ID")
	}
	r, err := Source{RunAs: " 0 "}.Request()
	require.NoError(t, err)
	require.Equal(t, new(int64(0)), r.RunAsUser)
}
