package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/runs"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// A reconciler repairs a network's drift, which is any difference between its desired and observed state. It is the watcher (a Deployment)
// or the reconcile CronJob.

// reconcilerState says what a reconciler does for the examined network. A higher state decides over a lower one.
type reconcilerState int

const (
	reconcilerAbsent reconcilerState = iota
	reconcilerServesOther
	reconcilerIdle
	reconcilerWorks
	reconcilerFails
)

// reconciler is the result of the examination of one reconciler.
type reconciler struct {
	state reconcilerState
	cause string
	fix   remedy.Advice
}

// checkReconciler fails for each reconciler of the network that fails. Otherwise it warns, unless one works in any of the network's clusters.
func (e *examination) checkReconciler(ctx context.Context) {
	const check = diag.DriftRepair
	decisive := reconciler{state: reconcilerAbsent, cause: "neither the watcher nor the reconcile CronJob is installed for it"}
	var readErr error
	clusters := []string{""}
	if e.network.Spec.Clusters != nil {
		clusters = append(clusters, e.network.Spec.Clusters.Names...)
	}
	var reported []string // the user's own cluster is also listed by its name
	for _, cluster := range clusters {
		found, err := e.examineReconcilers(ctx, cluster)
		readErr = cmp.Or(readErr, err)
		for _, r := range found {
			if r.state >= decisive.state {
				decisive = r
			}
			if r.state == reconcilerFails && !slices.Contains(reported, r.cause) {
				reported = append(reported, r.cause)
				e.reportWithFix(check, diag.Failed, r.fix, "%s", r.cause)
			}
		}
	}
	switch {
	case decisive.state >= reconcilerWorks:
	case readErr != nil:
		e.report(check, diag.Unknown, "cannot check the watcher and the reconcile CronJob: %v", readErr)
	default:
		if decisive.fix.IsEmpty() {
			decisive.fix = e.installDriftRepairAdvice(ctx)
		}
		e.reportWithFix(check, diag.Warning, decisive.fix,
			"nothing reconciles network %s, so an edited count has no effect and no interrupted run is finished: %s", e.network.Name, decisive.cause)
	}
}

// examineReconcilers returns the reconcilers of one cluster that it can read, the CronJobs last.
func (e *examination) examineReconcilers(ctx context.Context, cluster string) (found []reconciler, readErr error) {
	site := reconcilerSite{e.session.Clients.ForCluster(cluster), cluster}
	examine := func(object, step string, pod corev1.PodSpec, ownState func() (reconciler, error), fixIfOther remedy.Advice) {
		i := slices.IndexFunc(pod.Containers, func(c corev1.Container) bool { return slices.Equal(c.Command, []string{step}) })
		if i < 0 {
			return
		}
		served, err := site.networkOf(ctx, pod.Containers[i])
		r := reconciler{reconcilerServesOther, fmt.Sprintf("%s serves only network %s", object, served), fixIfOther}
		if err == nil && served == e.network.Name {
			r, err = ownState()
		}
		if readErr = cmp.Or(readErr, err); err == nil {
			found = append(found, r)
		}
	}
	deployments, watcherErr := site.Kube.AppsV1().Deployments(site.Namespace).List(ctx, metav1.ListOptions{})
	for _, d := range deployments.Items {
		examine("Deployment "+d.Name, "watch", d.Spec.Template.Spec, func() (reconciler, error) { return site.examineWatcher(ctx, &d) }, remedy.None)
	}
	cronJobs, cronJobErr := site.Kube.BatchV1().CronJobs(site.Namespace).List(ctx, metav1.ListOptions{})
	for _, c := range slices.Backward(cronJobs.Items) { // the fix must name the CronJob "reconcile", which sorts before its copies
		examine("CronJob "+c.Name, "reconcile", c.Spec.JobTemplate.Spec.Template.Spec,
			func() (reconciler, error) { return site.examineCronJob(ctx, &c) }, site.copyAdvice(&c, e.network.Name))
	}
	return found, cmp.Or(watcherErr, cronJobErr, readErr)
}

// reconcilerSite is the network's namespace in one cluster.
type reconcilerSite struct {
	*kube.Clients
	context string // empty for the user's own cluster
}

func (s reconcilerSite) kubectl(format string, args ...any) remedy.Command {
	return remedy.Kubectl(format, args...).InNamespace(s.Namespace).InCluster(s.context)
}

// networkOf returns the name of the network that a reconciler's container serves.
func (s reconcilerSite) networkOf(ctx context.Context, c corev1.Container) (string, error) {
	variable, configured := operation.EnvVar(operation.ParamNetwork), ""
	for _, from := range c.EnvFrom {
		if from.ConfigMapRef == nil {
			continue
		}
		if settings, err := s.Kube.CoreV1().ConfigMaps(s.Namespace).Get(ctx, from.ConfigMapRef.Name, metav1.GetOptions{}); err == nil { // it is optional
			configured = cmp.Or(settings.Data[variable], configured)
		}
	}
	if i := slices.IndexFunc(c.Env, func(v corev1.EnvVar) bool { return v.Name == variable }); i >= 0 {
		configured = c.Env[i].Value
	}
	return network.Reconciled(ctx, s.Clients, configured)
}

// copyAdvice returns the command that copies a reconcile CronJob for another network. The copy has none of the original's labels and
// annotations, by which Helm or a GitOps tool would claim it.
func (s reconcilerSite) copyAdvice(original *batchv1.CronJob, networkName string) remedy.Advice {
	const maxCronJobName = 52
	patch := fmt.Sprintf(`{"metadata":{"$patch":"replace","name":%q,"namespace":%q,"labels":{"app.kubernetes.io/name":"rollcall"}},"spec":{"suspend":false,`+
		`"jobTemplate":{"spec":{"template":{"spec":{"containers":[{"name":"reconcile","env":[{"name":%q,"value":%q}]}]}}}}}}`,
		runs.ShortenName("reconcile-"+networkName, maxCronJobName), s.Namespace, operation.EnvVar(operation.ParamNetwork), networkName)
	return remedy.New("give this network a copy of the CronJob, now and after each upgrade of Rollcall: %s",
		s.kubectl("patch cronjob %s --dry-run=client -o yaml -p '%s'", original.Name, patch).PipedTo("kubectl apply -f -"))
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
