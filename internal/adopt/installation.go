package adopt

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// The possible results of findOutdatedComponent.
const (
	reasonOutdatedCRDs         = "the CRDs are older than this plugin"
	reasonOutdatedInstallation = "the installation of Rollcall in this namespace is older than this plugin"
)

// revisionAnnotation shows that the installed Rollcall is recent enough. It is on the CronJobs of every version that supports non-validator
// nodes, Deployments, and pods that a Kubernetes operator owns.
const revisionAnnotation = "rollcall.dev/crd-revision"

func upgradeRollcallAdvice() remedy.Advice {
	return remedy.New("upgrade Rollcall (docs/guides/upgrade-rollcall.md), and %s", remedy.RunCommandAgain)
}

// findOutdatedComponent describes the installed part of Rollcall that is too old for the spec that this version writes. It returns an empty
// string if nothing is too old. The CRDs are cluster-wide, while each namespace has its own installation of Rollcall. Their versions
// can therefore differ, and both are checked.
func (a *adoption) findOutdatedComponent(ctx context.Context) string {
	if a.HasOutdatedCRDs {
		return reasonOutdatedCRDs
	}
	for _, cluster := range a.clusters() {
		clients := a.clients.ForCluster(cluster)
		cronJob, err := clients.Kube.BatchV1().CronJobs(clients.Namespace).Get(ctx, "scale-up", metav1.GetOptions{})
		if err == nil && cronJob.Labels["app.kubernetes.io/part-of"] == "rollcall" && cronJob.Annotations[revisionAnnotation] == "" {
			return reasonOutdatedInstallation
		}
		if err != nil && !apierrors.IsNotFound(err) {
			a.warn(fmt.Sprintf("the version of Rollcall in this namespace is unknown: %s", err),
				remedy.New("check that it matches the plugin: %s", remedy.Doctor()))
		}
	}
	return ""
}
