package doctor

import (
	"cmp"
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// checkReconciler warns if nothing repairs the network's drift, which is any difference between its desired and observed state. Either the
// watcher (a Deployment) or the reconcile CronJob does that, and it is enough if one of them runs in any of the network's clusters.
func (e *examination) checkReconciler(ctx context.Context) {
	const check = diag.DriftRepair
	cause, fix := "neither the watcher nor the reconcile CronJob is installed for it", remedy.None
	var listErr error
	clusters := []string{""}
	if e.network.Spec.Clusters != nil {
		clusters = append(clusters, e.network.Spec.Clusters.Names...)
	}
	for _, cluster := range clusters {
		clients := e.session.Clients.ForCluster(cluster)
		deployments, watcherErr := clients.Kube.AppsV1().Deployments(clients.Namespace).List(ctx, metav1.ListOptions{})
		cronJobs, cronJobErr := clients.Kube.BatchV1().CronJobs(clients.Namespace).List(ctx, metav1.ListOptions{})
		listErr = cmp.Or(listErr, watcherErr, cronJobErr)
		for _, deployment := range deployments.Items {
			switch {
			case !e.runsStep(deployment.Spec.Template.Spec, "watch"):
			case deployment.Status.ReadyReplicas > 0:
				return
			case ptr.Deref(deployment.Spec.Replicas, 1) == 0:
				cause = "Deployment " + deployment.Name + " is scaled to 0"
				fix = remedy.Kubectl("scale deployment %s --replicas=1", deployment.Name).InNamespace(clients.Namespace).InCluster(cluster).Advice()
			default:
				cause = "Deployment " + deployment.Name + " has no ready pod"
				fix = remedy.Kubectl("describe deployment %s", deployment.Name).InNamespace(clients.Namespace).InCluster(cluster).Advice()
			}
		}
		for _, cronJob := range cronJobs.Items {
			switch {
			case !e.runsStep(cronJob.Spec.JobTemplate.Spec.Template.Spec, "reconcile"):
			case !ptr.Deref(cronJob.Spec.Suspend, false):
				return
			default:
				cause = "CronJob " + cronJob.Name + " is suspended, and no watcher is ready"
				fix = remedy.Kubectl(`patch cronjob %s -p '{"spec":{"suspend":false}}'`, cronJob.Name).
					InNamespace(clients.Namespace).InCluster(cluster).Advice()
			}
		}
	}
	if listErr != nil {
		e.report(check, diag.Unknown, "cannot find the watcher or the reconcile CronJob: %v", listErr)
		return
	}
	if fix.IsEmpty() {
		fix = e.installDriftRepairAdvice(ctx)
	}
	e.reportWithFix(check, diag.Warning, fix, "nothing reconciles network %s, so an edited count has no effect and no interrupted run is finished: %s",
		e.network.Name, cause)
}

// runsStep reports whether a pod runs the given step (a command of Rollcall's image) for the examined network.
func (e *examination) runsStep(pod corev1.PodSpec, step string) bool {
	return slices.ContainsFunc(pod.Containers, func(c corev1.Container) bool {
		return slices.Equal(c.Command, []string{step}) && !slices.ContainsFunc(c.Env, func(v corev1.EnvVar) bool {
			return v.Name == "ROLLCALL_NETWORK" && v.Value != "" && v.Value != e.network.Name
		})
	})
}

// installDriftRepairAdvice tells the user how to add the watcher and the CronJob to this installation.
func (e *examination) installDriftRepairAdvice(ctx context.Context) remedy.Advice {
	switch upgrade, installed := e.helmUpgradeCommand(ctx); {
	case upgrade != "":
		return remedy.Text(upgrade + " --set watcher.enabled=true,cronjob.enabled=true")
	case !installed:
		return e.reinstallAdvice(ctx)
	}
	return remedy.Text("generate the manifest of new devnet or new node again, omit --without-reconcile, and apply it; " +
		"with kustomize, add the components cronjob and watcher")
}
