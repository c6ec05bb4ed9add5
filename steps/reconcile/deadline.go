package reconcile

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	batchclient "k8s.io/client-go/kubernetes/typed/batch/v1"

	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// extendAfter is longer than a reconciliation without drift, which must not write.
const extendAfter = 10 * time.Second

// extendDeadline extends activeDeadlineSeconds of the step's own Job, unless stop is called within extendAfter.
// Kubernetes has no separate deadline for a Job's start, so the Job begins with a short deadline that ends pods that
// cannot start. A failure does not end the step: if the deadline interrupts a repair, the next reconciliation
// finishes that repair.
func extendDeadline(ctx context.Context, log *slog.Logger, jobs batchclient.JobInterface, name string, deadline time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	patch := fmt.Appendf(nil, `{"spec":{"activeDeadlineSeconds":%d}}`, int64(deadline.Seconds()))
	var running sync.WaitGroup
	running.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(extendAfter):
			}
			request, done := context.WithTimeout(ctx, kube.RequestTimeout)
			_, err := jobs.Patch(request, name, types.MergePatchType, patch, metav1.PatchOptions{FieldManager: fieldmanager.Rollcall})
			done()
			if err == nil || ctx.Err() != nil {
				return
			}
			log.Warn("cannot extend the deadline of the Job, which may interrupt a repair", "job", name, "error", err, "do", remedy.Doctor().String())
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}
