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

// extensionDelay is how long the step runs before it extends its Job's deadline. A reconciliation that finds nothing to
// repair usually ends sooner, and so need not patch the Job.
const extensionDelay = 10 * time.Second

// extendDeadline raises activeDeadlineSeconds of the step's own Job in the background, unless stop is called within
// extensionDelay.
//
// Kubernetes has no separate deadline for the start of a Job. The Job therefore begins with a short deadline, which
// ends a pod that cannot start, and gets its real deadline here. A failed patch is retried and does not fail the step:
// if the short deadline interrupts a repair, the next reconciliation finishes that repair.
func extendDeadline(ctx context.Context, log *slog.Logger, jobs batchclient.JobInterface, jobName string, deadline time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	patch := fmt.Appendf(nil, `{"spec":{"activeDeadlineSeconds":%d}}`, int64(deadline.Seconds()))
	var background sync.WaitGroup
	background.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(extensionDelay):
			}
			requestCtx, cancelRequest := context.WithTimeout(ctx, kube.RequestTimeout)
			_, err := jobs.Patch(requestCtx, jobName, types.MergePatchType, patch, metav1.PatchOptions{FieldManager: fieldmanager.RollcallName})
			cancelRequest()
			if err == nil || ctx.Err() != nil {
				return
			}
			log.Warn("cannot extend the deadline of the Job, which may interrupt a repair", "job", jobName, "error", err, "do", remedy.Doctor().String())
		}
	})
	return func() {
		cancel()
		background.Wait()
	}
}
