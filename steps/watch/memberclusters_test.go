package watch

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

func TestChangesInOtherMembersBecomeEvents(t *testing.T) {
	t.Parallel()
	with := func(uid types.UID, spec string) clusterPollResult {
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{UID: uid}}
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		return clusterPollResult{[]any{spec}, map[int]workload.NodeState{0: {Pod: pod}}}
	}
	for name, c := range map[string]struct {
		next           clusterPollResult
		events, closes int
	}{
		"no change":                        {with("1", "a"), 0, 0},
		"an edit":                          {with("1", "b"), 1, 0},
		"a pod was replaced between polls": {with("2", "a"), 1, 1},
		"a cluster is lost":                {clusterPollResult{[]any{"a"}, map[int]workload.NodeState{0: {ClusterErr: workload.ErrClusterUnreadable}}}, 1, 1},
		"the majority is lost":             {clusterPollResult{}, 1, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, polls := newWatcher(nil, Config{}, nil), make(chan clusterPollResult, 1)
			w.network.Store(&v1alpha1.ValidatorNetwork{})
			go w.pollMemberClusters(t.Context(), func(context.Context) clusterPollResult { return <-polls })
			polls <- with("1", "a")
			synctest.Wait()
			require.Len(t, polls, 1, "a network in one cluster is not polled")

			w.network.Store(&v1alpha1.ValidatorNetwork{Spec: v1alpha1.ValidatorNetworkSpec{Clusters: &v1alpha1.ClustersSpec{}}})
			<-w.trigger
			polls <- c.next
			time.Sleep(clusterPollInterval)
			synctest.Wait()
			require.Len(t, w.trigger, c.events, name)
			require.Len(t, w.closeReasons, c.closes, name)
		})
	}
}
