package doctor

import (
	"cmp"
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// checkReconciler warns if neither Rollcall's watcher nor its CronJob reconciles the network. Either of them, in any
// member cluster, is enough.
func (x *examination) checkReconciler(ctx context.Context) {
	const check = "drift repair"
	cause, fix := "neither the watcher nor the reconcile CronJob is installed for it", remedy.None
	var listErr error
	clusters := []string{""}
	if x.network.Spec.Clusters != nil {
		clusters = append(clusters, x.network.Spec.Clusters.Names...)
	}
	for _, cluster := range clusters {
		c := x.session.Clients.In(cluster)
		watchers, watcherErr := c.Kube.AppsV1().Deployments(c.Namespace).List(ctx, metav1.ListOptions{})
		cronJobs, cronJobErr := c.Kube.BatchV1().CronJobs(c.Namespace).List(ctx, metav1.ListOptions{})
		listErr = cmp.Or(listErr, watcherErr, cronJobErr)
		for _, d := range watchers.Items {
			switch {
			case !x.runsStep(d.Spec.Template.Spec, "watch"):
			case d.Status.ReadyReplicas > 0:
				return
			case ptr.Deref(d.Spec.Replicas, 1) == 0:
				cause = "Deployment " + d.Name + " is scaled to 0"
				fix = remedy.Kubectl("scale deployment %s --replicas=1", d.Name).In(c.Namespace).InCluster(cluster).Advice()
			default:
				cause = "Deployment " + d.Name + " has no ready pod"
				fix = remedy.Kubectl("describe deployment %s", d.Name).In(c.Namespace).InCluster(cluster).Advice()
			}
		}
		for _, j := range cronJobs.Items {
			switch {
			case !x.runsStep(j.Spec.JobTemplate.Spec.Template.Spec, "reconcile"):
			case !ptr.Deref(j.Spec.Suspend, false):
				return
			default:
				cause = "CronJob " + j.Name + " is suspended, and no watcher is ready"
				fix = remedy.Kubectl(`patch cronjob %s -p '{"spec":{"suspend":false}}'`, j.Name).In(c.Namespace).InCluster(cluster).Advice()
			}
		}
	}
	if listErr != nil {
		x.note(check, Unknown, "cannot find the watcher or the reconcile CronJob: %v", listErr)
		return
	}
	if fix.Empty() {
		fix = x.installReconcile(ctx)
	}
	x.add(check, Warning, fix, "nothing reconciles network %s, so an edited count has no effect and no interrupted run is finished: %s",
		x.network.Name, cause)
}

// runsStep reports whether a pod runs a step for the examined network.
func (x *examination) runsStep(pod corev1.PodSpec, step string) bool {
	return slices.ContainsFunc(pod.Containers, func(c corev1.Container) bool {
		return slices.Equal(c.Command, []string{step}) && !slices.ContainsFunc(c.Env, func(v corev1.EnvVar) bool {
			return v.Name == "ROLLCALL_NETWORK" && v.Value != "" && v.Value != x.network.Name
		})
	})
}

// installReconcile returns the way to add the watcher and the CronJob to this installation.
func (x *examination) installReconcile(ctx context.Context) remedy.Advice {
	switch upgrade, installed := x.helmUpgrade(ctx); {
	case upgrade != "":
		return remedy.Text(upgrade + " --set watcher.enabled=true,cronjob.enabled=true")
	case !installed:
		return x.reinstall(ctx)
	}
	return remedy.Text("generate the manifest of new devnet or new node again, omit --without-reconcile, and apply it; " +
		"with kustomize, add the components cronjob and watcher")
}
