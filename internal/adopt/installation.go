package adopt

import (
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/runs"
)

// checkInstallation returns an error if the CRDs, or Rollcall in this namespace, are too old for the spec that this version writes.
func (a *adoption) checkInstallation(ctx context.Context) error {
	if a.HasOutdatedCRDs {
		return fault.New(fault.Config, "the CRDs are older than this plugin").WithAdvice("update them: %s", remedy.ForceCRDs())
	}
	for _, cluster := range a.clusters() {
		clients := a.clients.ForCluster(cluster)
		cronJob, err := clients.Kube.BatchV1().CronJobs(clients.Namespace).Get(ctx, operation.ScaleUp, metav1.GetOptions{})
		if err != nil { // a missing installation is reported as a hazard, and each run checks its own template
			continue
		}
		if err := runs.CheckRevision("CronJob", cronJob); err != nil {
			return err
		}
	}
	return nil
}
