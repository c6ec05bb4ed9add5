//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/kube/pdb"
)

// drainGuard drains the demo's validators as kubectl drain does, by evictions.
func drainGuard(t *testing.T, d *demo) {
	d.at(t, 5)
	d.watched(t)
	d.settledChain(t, 5)
	d.scene(t, "of two drains the second waits until the first validator signs again", func(t *testing.T) string {
		const first, second = 3, 4
		budget := d.budget(t).Spec
		from := d.chain().heightNow(t)
		d.drain(t, first)
		refused, head := d.drain(t, second)
		require.Positive(t, refused)
		require.Contains(t, d.kubectl(t, "logs", "--tail=-1", "-l", "rollcall.dev/component=watch"), "a pod has just stopped", "closed without waiting for a node")

		p, err := d.kube.CoreV1().Pods(namespace).Get(request(t), fmt.Sprintf("%s-%d", statefulSet, first), metav1.GetOptions{})
		require.NoError(t, err)
		began, signed, address := p.Status.ContainerStatuses[0].State.Running.StartedAt, 0, d.address(t, first)
		for _, b := range d.chain().blocks(t, from, head) {
			if b.Time.After(began.Time) && slices.Contains(d.chain().signers(t, b.Height), address) {
				signed++
			}
		}
		require.GreaterOrEqual(t, signed, 5, "signed by the first one's new process before the second one went")

		d.settledChain(t, 5)
		eventually(t, runLimit, "the budget's own setting", func(context.Context) (bool, string) {
			why := d.budget(t).Annotations[pdb.ClosureAnnotation]
			return why == "", why
		})
		require.Equal(t, budget, d.budget(t).Spec)
		pause := longestPause(d.chain().blocks(t, from, d.chain().heightNow(t)))
		return fmt.Sprintf("the second eviction was refused %d times, until the first validator had signed %d blocks; longest pause %.1f s; %s",
			refused, signed, pause.Seconds(), d.requireSigning(t, 5))
	})
}

// drain evicts a validator's pod as soon as its budget agrees. It returns how often that
// refused, and a height right before it agreed.
func (d *demo) drain(t *testing.T, ordinal int) (refused int, height int64) {
	t.Helper()
	pod := fmt.Sprintf("%s-%d", statefulSet, ordinal)
	eventually(t, runLimit, "the eviction of "+pod, func(ctx context.Context) (bool, string) {
		height = d.chain().heightNow(t)
		err := d.evict(ctx, pod)
		if statusOf(err).Code == http.StatusTooManyRequests {
			refused++
			return false, err.Error()
		}
		require.NoError(t, err)
		return true, ""
	})
	return refused, height
}

func (d *demo) budget(t *testing.T) *policyv1.PodDisruptionBudget {
	t.Helper()
	b, err := d.kube.PolicyV1().PodDisruptionBudgets(namespace).Get(request(t), statefulSet, metav1.GetOptions{})
	require.NoError(t, err)
	return b
}
