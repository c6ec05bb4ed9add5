//go:build integration && adopt

package manifests

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/test/kubetest"
	"github.com/rollcall-dev/rollcall/test/observe"
)

// A GitOps tool retries a denied commit all the time. Only some starts cannot find the paramKind, so the log has their number.
func TestTheGuardHoldsWhileTheAPIServerStarts(t *testing.T) {
	t.Parallel()
	const starts = 6
	s := newGuardedSite(t, fiveOfSix, kubetest.Dedicated())
	s.createPaused(t, "validator", 5)
	s.Shell(t, "kubectl -n "+s.NS+" label statefulset validator "+v1alpha1.GuardedLabel+"=true")
	sets, failedStarts := s.Admin().AppsV1().StatefulSets(s.NS), 0
	for range starts {
		s.KillServer(t)
		var wasDown, hasFailed bool
		observe.Until(t, 3*time.Minute, 10*time.Millisecond, "the usual denial", func(ctx context.Context) error {
			_, err := sets.Patch(ctx, "validator", types.MergePatchType, []byte(`{"spec":{"replicas":2}}`), metav1.PatchOptions{})
			require.Error(t, err, "the change was admitted")
			hasFailed = hasFailed || strings.Contains(err.Error(), "failed to configure policy")
			wasDown = wasDown || !kube.IsGuardDenial(err)
			if !wasDown || !kube.IsGuardDenial(err) {
				return errors.Join(errors.New("not yet"), err)
			}
			return nil
		})
		if hasFailed {
			failedStarts++
		}
	}
	t.Logf("%d of %d starts could not evaluate the policies at first", failedStarts, starts)
}
