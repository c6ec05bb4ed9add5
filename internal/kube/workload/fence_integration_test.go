//go:build integration

package workload_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// sync is a forced server-side apply, as GitOps tools do it.
func (r rollout) sync(t *testing.T, manager, spec string) {
	t.Helper()
	manifest := fmt.Appendf(nil, `{"apiVersion":"apps/v1","kind":"StatefulSet","metadata":{"name":"validator"},"spec":%s}`, spec)
	_, err := r.Admin().AppsV1().StatefulSets(r.NS).Patch(t.Context(), "validator", types.ApplyPatchType, manifest, metav1.PatchOptions{FieldManager: manager, Force: new(true)})
	require.NoError(t, err)
}

func TestAFenceHoldsBelowAPartitionAfterAnApply(t *testing.T) {
	t.Parallel()
	r := newRollout(t)
	clients := r.Clients(t, "fence")
	gatesAfterApply := func() []corev1.PodSchedulingGate {
		r.sync(t, fieldmanager.Flux, `{"replicas":1,"template":{"spec":{"schedulingGates":[]}}}`)
		require.Eventually(t, func() bool { return r.unit(t, 0).Pod != nil }, time.Minute, 50*time.Millisecond)
		pod, err := r.Admin().CoreV1().Pods(r.NS).Get(t.Context(), "validator-0", metav1.GetOptions{})
		require.NoError(t, err)
		return pod.Spec.SchedulingGates
	}
	require.NoError(t, write(t.Context(), r.w, r.c, workload.Update{Strategy: workload.PauseRollout}))
	revision := r.unit(t, 0).PodRevision
	require.NoError(t, workload.Fence(t.Context(), clients, "validator", r.c))
	require.Eventually(t, func() bool { return r.StatefulSet(t, "validator").Status.CurrentRevision != revision }, time.Minute, 50*time.Millisecond)
	require.Equal(t, []corev1.PodSchedulingGate{{Name: workload.KeyMovedGate}}, gatesAfterApply())

	removed, err := workload.Unfence(t.Context(), clients, "validator", r.c)
	require.NoError(t, err)
	require.True(t, removed)
	require.Empty(t, gatesAfterApply())
	require.Equal(t, revision, r.unit(t, 0).PodRevision)
}
