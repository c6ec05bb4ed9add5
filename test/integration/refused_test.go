//go:build integration && long

package integration

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/test/kubetest"
	"github.com/rollcall-dev/rollcall/test/localnet"
	"github.com/rollcall-dev/rollcall/test/observe"
)

// limitTo sets the namespace's quota, and waits until it is in effect.
func (w *world) limitTo(t *testing.T, name corev1.ResourceName, amount string) {
	t.Helper()
	quotas := w.Admin().CoreV1().ResourceQuotas(w.NS)
	require.NoError(t, quotas.DeleteCollection(t.Context(), metav1.DeleteOptions{}, metav1.ListOptions{}))
	q := &corev1.ResourceQuota{ObjectMeta: metav1.ObjectMeta{Name: "room"}}
	q.Spec.Hard = corev1.ResourceList{name: resource.MustParse(amount)}
	_, err := quotas.Create(t.Context(), q, metav1.CreateOptions{})
	require.NoError(t, err)
	observe.Until(t, time.Minute, 100*time.Millisecond, "the quota", func(ctx context.Context) error {
		now, err := quotas.Get(ctx, q.Name, metav1.GetOptions{})
		if err == nil && len(now.Status.Used) == 0 {
			return errors.New("it has no usage yet")
		}
		return err
	})
}

// until repeats a command until it prints a text, and returns that output.
func (u user) until(t *testing.T, command, text string) (out string) {
	t.Helper()
	observe.Until(t, time.Minute, 200*time.Millisecond, text, func(context.Context) error {
		out, _ = u.try(t, command)
		if !strings.Contains(out, text) {
			return fmt.Errorf("%s prints: %s", command, out)
		}
		return nil
	})
	t.Logf("$ %s\n%s", command, out)
	return out
}

func TestARefusedPod(t *testing.T) {
	kubetest.Start(t)
	requests := corev1.ResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("1Gi")}}
	w, n, g := worldOn(t, localnet.Options{}, setup{pod: &corev1.PodSpec{Containers: []corev1.Container{{Name: "node", Image: "none", Resources: requests}}}})
	n.WaitHeight(0, 12)
	admin := w.administrator(t, g.URL)
	w.limitTo(t, corev1.ResourceRequestsMemory, "4Gi")
	const cause = "exceeded quota: room"
	planRoll := func(t *testing.T, kubeconfig string) ending {
		t.Helper()
		return w.startAs(t, kubeconfig, "plan", "", map[string]string{"OPERATION": "roll", "NAMES": "validator-1", "DRY_RUN": "true"}).wait(t)
	}

	t.Run("a scale-up fails with the cause, and resets the count", func(t *testing.T) {
		w.run(t, "run", "up", map[string]string{"VALIDATORS": "5", "TROUBLE_AFTER": "1s", "READY_TIMEOUT": "40s"}).is(t, 6, cause)
		require.Equal(t, 4, w.replicas(t))
		require.EqualValues(t, 4, w.network(t).Spec.Wanted)
	})
	t.Run("status and doctor show the cause", func(t *testing.T) {
		w.scaleByHand(t, 5)
		defer w.scaleByHand(t, 4)
		require.Contains(t, admin.until(t, "status", "pod validator-4, FailedCreate"), cause)
		require.Contains(t, admin.until(t, "doctor", "failed   validator-4: FailedCreate"), cause)
	})
	t.Run("a full quota allows a restart", func(t *testing.T) {
		planRoll(t, admin.kubeconfig).is(t, 0)
	})
	t.Run("an overdrawn quota refuses a restart, if the run may create pods", func(t *testing.T) {
		w.limitTo(t, corev1.ResourcePods, "3")
		planRoll(t, admin.kubeconfig).is(t, 5, cause)
		planRoll(t, w.kubeconfig).is(t, 0)
	})
	t.Run("Pod Security refuses a restart, unless the check is skipped", func(t *testing.T) {
		label := []byte(`{"metadata":{"labels":{"pod-security.kubernetes.io/enforce":"restricted"}}}`)
		_, err := w.Admin().CoreV1().Namespaces().Patch(t.Context(), w.NS, types.MergePatchType, label, metav1.PatchOptions{})
		require.NoError(t, err)
		e := planRoll(t, admin.kubeconfig).is(t, 5, "violates PodSecurity")
		require.Contains(t, e.message.Next, "rollcall.dev/skip-admission-check=true")
		w.patchNetwork(t, `{"metadata":{"annotations":{"rollcall.dev/skip-admission-check":"true"}}}`)
		planRoll(t, admin.kubeconfig).is(t, 0)
	})
}
