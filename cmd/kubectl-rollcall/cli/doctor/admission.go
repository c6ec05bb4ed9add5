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

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// checkAdmission creates each of Rollcall's pods as a dry run. That reveals a rejection by quotas, limit ranges, Pod
// Security or the cluster's own policies before an operation fails on it.
func (x *examination) checkAdmission(ctx context.Context) {
	const check = "new pods"
	if len(x.plannedPods) == 0 {
		x.note(check, Unknown, "not checked: no template of Rollcall can be read in namespace %s", x.session.Clients.Namespace)
		return
	}
	d, err := x.session.Clients.Kube.AppsV1().Deployments(x.session.Clients.Namespace).Get(ctx, "rollcall-watch", metav1.GetOptions{})
	if err == nil {
		x.plannedPods = append(x.plannedPods, plannedPod{"Deployment " + d.Name, d.Spec.Template})
	}
	x.tryPods(ctx, check, Failed, x.plannedPods)

	// A rejected helper pod is only a warning: operations continue without the pods that pre-pull an image, and most
	// need no resync Job.
	const helperCheck = "helper pods"
	if helpers, err := x.helperPods(ctx); apierrors.IsForbidden(err) {
		x.note(helperCheck, Unknown, "not checked: %v", err)
	} else if err != nil {
		x.addError(helperCheck, err, x.kubectl("get configmap rollcall-settings -o yaml"))
	} else if len(helpers) > 0 {
		x.tryPods(ctx, helperCheck, Warning, helpers)
	}
}

// tryPods creates the pods as a dry run, and adds one check with the result rejection for each distinct error.
func (x *examination) tryPods(ctx context.Context, check string, rejection Result, plannedPods []plannedPod) {
	const name = "rollcall-doctor" // with a generated name, identical errors would have different texts
	ns := x.session.Clients.Namespace
	errs := make([]error, len(plannedPods))
	var requests sync.WaitGroup
	// Equivalent pods share one request. requestOf maps each pod to the index of the pod that is sent.
	firstWithKey, requestOf := map[string]int{}, make([]int, len(plannedPods))
	for i, s := range plannedPods {
		key := s.key()
		if j, seen := firstWithKey[key]; seen {
			requestOf[i] = j
			continue
		}
		firstWithKey[key], requestOf[i] = i, i
		requests.Go(func() {
			pod := &corev1.Pod{
				ObjectMeta: metav1.ObjectMeta{Name: name, Labels: s.pod.Labels, Annotations: s.pod.Annotations},
				Spec:       s.pod.Spec,
			}
			_, errs[i] = x.session.Clients.Kube.CoreV1().Pods(ns).Create(ctx, pod, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		})
	}
	requests.Wait()
	rejected := map[string][]string{}
	for i, s := range plannedPods {
		switch err := errs[requestOf[i]]; {
		case err == nil:
		case apierrors.IsForbidden(err) && kube.Refusal(err.Error()).Empty():
			x.note(check, Unknown, "not checked: you do not have permission to create pods")
			return
		case !slices.Contains(rejected[err.Error()], s.source):
			rejected[err.Error()] = append(rejected[err.Error()], s.source)
		}
	}
	if len(rejected) == 0 {
		x.note(check, OK, "the API server admits Rollcall's pods")
	}
	for _, cause := range slices.Sorted(maps.Keys(rejected)) {
		fix := remedy.New("%s; to see the limits: %s",
			cmp.Or(kube.Refusal(cause), remedy.Text("correct the pod template")), x.kubectl("describe namespace %s", ns))
		x.add(check, rejection, fix, "the API server rejects the pods of %s: %s",
			fault.Names(rejected[cause]), strings.TrimPrefix(cause, `pods "`+name+`" is forbidden: `))
	}
}
