//go:build e2e

package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

func exceededQuota(t *testing.T, n *network) {
	quota := func(name, hard string) {
		n.kubectl(t, "create", "quota", name, "--hard="+hard)
		n.until(t, "the usage of the quota", func() bool {
			q, err := n.kube.CoreV1().ResourceQuotas(n.namespace).Get(t.Context(), name, metav1.GetOptions{})
			return err == nil && len(q.Status.Used) > 0
		})
	}
	run := func(args ...string) (string, fault.Code) {
		p := n.submit(t, args...)
		code := n.exitCode(t, p)
		t.Log(p.output.String())
		return p.output.String(), code
	}

	// Either of the two new pods may get the last claim.
	quota("claims", "persistentvolumeclaims=5")
	out, code := run("scale", "6", "--trouble-after", "20s")
	require.Equal(t, fault.TimedOut, code)
	require.Contains(t, out, "exceeded quota: claims")
	count := n.resource(t).Spec.Wanted
	require.Less(t, count, int32(6))
	require.Equal(t, count, *n.statefulSet(t).Spec.Replicas)

	n.kubectl(t, "delete", "quota", "claims")
	n.rollcall(t, "scale", "6")
	require.Len(t, n.validatorSet(t), 6)

	quota("memory", "requests.memory=8Gi")
	pods := n.podUIDs(t)
	n.kubectl(t, "set", "resources", "statefulset/validator", "-c", "node", "--requests=memory=8Gi")
	out, code = run("roll")
	require.Equal(t, fault.Refused, code)
	require.Contains(t, out, "exceeded quota: memory")
	require.Equal(t, pods, n.podUIDs(t))
}
