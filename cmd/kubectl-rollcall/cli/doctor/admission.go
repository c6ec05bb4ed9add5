package doctor

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// checkAdmission creates each of Rollcall's pods as a server-side dry run. The dry run shows whether quotas, limit ranges, Pod Security or the
// cluster's own policies reject the pod, before a real operation fails for that reason.
func (e *examination) checkAdmission(ctx context.Context) {
	const check = diag.NewPods
	if len(e.plannedPods) == 0 {
		e.report(check, diag.Unknown, "not checked: no template of Rollcall can be read in namespace %s", e.session.Clients.Namespace)
		return
	}
	watcher, err := e.session.Clients.Kube.AppsV1().Deployments(e.session.Clients.Namespace).Get(ctx, "rollcall-watch", metav1.GetOptions{})
	if err == nil {
		e.plannedPods = append(e.plannedPods, plannedPod{"Deployment " + watcher.Name, watcher.Spec.Template})
	}
	e.dryRunPods(ctx, check, diag.Failed, e.plannedPods)

	// Helper pods pull an image in advance, or restore a chain node's data in a Job. Their rejection is only a warning, because an
	// operation can continue without the early pull, and most operations restore no data.
	const helperCheck = diag.HelperPods
	if helpers, err := e.helperPods(ctx); apierrors.IsForbidden(err) {
		e.report(helperCheck, diag.Unknown, "not checked: %v", err)
	} else if err != nil {
		e.reportError(helperCheck, err, e.kubectlCommand("get configmap rollcall-settings -o yaml"))
	} else if len(helpers) > 0 {
		e.dryRunPods(ctx, helperCheck, diag.Warning, helpers)
	}
}

// dryRunPods creates the pods as a dry run. It reports each distinct rejection once, with the result resultIfRejected.
func (e *examination) dryRunPods(ctx context.Context, check diag.Check, resultIfRejected diag.Severity, plannedPods []plannedPod) {
	const name = "rollcall-doctor" // a fixed name; with generated names, identical errors would have different texts
	ns := e.session.Clients.Namespace
	errs := make([]error, len(plannedPods))
	var requests sync.WaitGroup
	// Equivalent pods share one request. requestOf maps each pod to the index of the pod that is sent.
	firstWithKey, requestOf := map[string]int{}, make([]int, len(plannedPods))
	for i, planned := range plannedPods {
		key := planned.equivalenceKey()
		if j, seen := firstWithKey[key]; seen {
			requestOf[i] = j
			continue
		}
		firstWithKey[key], requestOf[i] = i, i
		requests.Go(func() {
			pod := &corev1.Pod{
				ObjectMeta: metav1.ObjectMeta{Name: name, Labels: planned.pod.Labels, Annotations: planned.pod.Annotations},
				Spec:       planned.pod.Spec,
			}
			_, errs[i] = e.session.Clients.Kube.CoreV1().Pods(ns).Create(ctx, pod, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		})
	}
	requests.Wait()
	sourcesByError := map[string][]string{}
	for i, planned := range plannedPods {
		switch err := errs[requestOf[i]]; {
		case err == nil:
		case apierrors.IsForbidden(err) && kube.AdmissionAdvice(err.Error()).IsEmpty():
			e.report(check, diag.Unknown, "not checked: you do not have permission to create pods")
			return
		case !slices.Contains(sourcesByError[err.Error()], planned.source):
			sourcesByError[err.Error()] = append(sourcesByError[err.Error()], planned.source)
		}
	}
	if len(sourcesByError) == 0 {
		e.report(check, diag.OK, "the API server admits Rollcall's pods")
	}
	for _, cause := range slices.Sorted(maps.Keys(sourcesByError)) {
		fix := remedy.New("%s; to see the limits: %s",
			cmp.Or(kube.AdmissionAdvice(cause), remedy.Text("correct the pod template")), e.kubectlCommand("describe namespace %s", ns))
		e.reportWithFix(check, resultIfRejected, fix, "the API server rejects the pods of %s: %s",
			fault.JoinNames(sourcesByError[cause]), strings.TrimPrefix(cause, `pods "`+name+`" is forbidden: `))
	}
}
