//go:build integration

package integration

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// The network has no chain, so an attempt that repeated the operation would fail.
func TestARetryOfARunThatHasSucceededDoesNotUndoTheNextRun(t *testing.T) {
	t.Parallel()
	w := newWorld(t, setup{})
	up := map[string]string{"VALIDATORS": "5", "RUN_KIND": "Job", "RUN_NAME": "up"}
	w.must(t, "acquire-lock", "up", up)
	n := w.network(t)
	n.Status.LastOperation.Phase, n.Status.LastOperation.Message = v1alpha1.OperationSucceeded, "scale-up done"
	_, err := w.networks().UpdateStatus(t.Context(), kubetest.As[unstructured.Unstructured](t, n), metav1.UpdateOptions{})
	require.NoError(t, err)

	require.Equal(t, "an earlier attempt has succeeded: scale-up done", w.must(t, "run", "up", up).message.Message)
	w.requireFreeLock(t)

	w.must(t, "acquire-lock", "down", map[string]string{"OPERATION": "scale-down", "VALIDATORS": "4"})
	before := w.network(t)
	w.must(t, "run", "up", up)
	require.Equal(t, before, w.network(t))
	require.Equal(t, 4, w.replicas(t))
}
