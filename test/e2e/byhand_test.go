//go:build e2e

package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// forceScale runs kubectl scale. If the guard denies that, it overrides the guard, and then removes the annotation, so that
// Rollcall finds what it would find in a cluster without the guard.
func forceScale(t *testing.T, namespace, workload string, replicas int) {
	t.Helper()
	_, err := tryExecute(t, "", "kubectl", "-n", namespace, "scale", workload, fmt.Sprint("--replicas=", replicas))
	if err == nil || !strings.Contains(err.Error(), kube.GuardName) {
		require.NoError(t, err)
		return
	}
	execute(t, "", "kubectl", "-n", namespace, "patch", workload, "--type=merge", "-p",
		fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}},"spec":{"replicas":%d}}`, v1alpha1.BreakGlassAnnotation, time.Now().String(), replicas))
	execute(t, "", "kubectl", "-n", namespace, "annotate", workload, v1alpha1.BreakGlassAnnotation+"-")
}
