//go:build integration

package workload_test

import (
	"context"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

func TestWorkloadsAreChangedAfterAReset(t *testing.T) {
	t.Parallel()
	for name, applied := range map[string]bool{"requests are lost": false, "replies are lost": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRollout(t)
			r.w = r.workload(t, "run", kubetest.Reset{Method: http.MethodPatch, Applied: applied}.Edit, kubetest.Reset{Method: http.MethodDelete, Applied: applied}.Edit)
			require.NoError(t, write(t.Context(), r.w, r.c, workload.Update{Strategy: workload.PauseRollout}))
			r.template(t, "2")
			require.NoError(t, write(t.Context(), r.w, r.c, workload.Update{Strategy: workload.PauseRollout})) // waits for the controller
			require.NoError(t, r.w.DryRunRestart(t.Context(), r.unit(t, 0).Pod))
			require.NoError(t, r.recreate(t, 0, r.unit(t, 0).TemplateRevision))
			require.Equal(t, [2]string{"2", ""}, r.versions(t))
			require.NotContains(t, r.StatefulSet(t, "validator").Annotations, workload.OnDeleteAnnotation)

			changed, err := r.workload(t, "run", kubetest.Reset{Method: http.MethodPatch, Applied: applied}.Edit).Scale(t.Context(), 3, 7, allowed)
			require.NoError(t, err)
			require.True(t, changed)
			require.Equal(t, 3, workload.Replicas(r.StatefulSet(t, "validator")))
		})
	}
}

func TestADeletionIsNotRepeatedWithoutTheLock(t *testing.T) {
	t.Parallel()
	var lost error
	r := newRollout(t)
	r.c.CheckLock = func(context.Context) error { return lost }
	r.w = r.workload(t, "run", kubetest.Reset{Method: http.MethodDelete, Meanwhile: func() { lost = fault.New(fault.LockLost, "taken over") }}.Edit)
	require.NoError(t, write(t.Context(), r.w, r.c, workload.Update{Strategy: workload.PauseRollout}))
	before := r.unit(t, 0)
	require.ErrorContains(t, r.recreate(t, 0, before.PodRevision), "connection reset", "the outcome is unknown")
	after := r.unit(t, 0).Pod
	require.Equal(t, before.Pod.UID, after.UID)
	require.Nil(t, after.DeletionTimestamp)
}
