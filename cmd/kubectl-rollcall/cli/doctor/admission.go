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

// pods creates each pod of Rollcall as a dry run, so that quotas, limit ranges, Pod Security and
// the cluster's own policies reject it before a run does.
func (x *examination) pods(ctx context.Context) {
	const check = "new pods"
	if len(x.shapes) == 0 {
		x.note(check, Unknown, "not checked: no template of Rollcall can be read in namespace %s", x.d.Clients.Namespace)
		return
	}
	if d, err := x.d.Clients.Kube.AppsV1().Deployments(x.d.Clients.Namespace).Get(ctx, "rollcall-watch", metav1.GetOptions{}); err == nil {
		x.shapes = append(x.shapes, shape{"Deployment " + d.Name, d.Spec.Template})
	}
	x.admit(ctx, check, Failed, x.shapes)

	// Runs continue without the pull pods, and most runs need no resync Job.
	const helperCheck = "helper pods"
	if helpers, err := x.helperShapes(ctx); apierrors.IsForbidden(err) {
		x.note(helperCheck, Unknown, "not checked: %v", err)
	} else if err != nil {
		x.addError(helperCheck, err, x.kubectl("get configmap rollcall-settings -o yaml"))
	} else if len(helpers) > 0 {
		x.admit(ctx, helperCheck, Warning, helpers)
	}
}

// admit adds one check with the given result for each cause of a rejection.
func (x *examination) admit(ctx context.Context, check string, rejection Result, shapes []shape) {
	const name = "rollcall-doctor" // a generated name would make equal causes differ
	ns := x.d.Clients.Namespace
	errs := make([]error, len(shapes))
	var requests sync.WaitGroup
	first, tried := map[string]int{}, make([]int, len(shapes)) // equal shapes share one request
	for i, s := range shapes {
		key := s.key()
		if j, seen := first[key]; seen {
			tried[i] = j
			continue
		}
		first[key], tried[i] = i, i
		requests.Go(func() {
			pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: s.pod.Labels, Annotations: s.pod.Annotations}, Spec: s.pod.Spec}
			_, errs[i] = x.d.Clients.Kube.CoreV1().Pods(ns).Create(ctx, pod, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		})
	}
	requests.Wait()
	rejected := map[string][]string{}
	for i, s := range shapes {
		switch err := errs[tried[i]]; {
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
		fix := remedy.New("%s; to see the limits: %s", cmp.Or(kube.Refusal(cause), remedy.Text("correct the pod template")), x.kubectl("describe namespace %s", ns))
		x.add(check, rejection, fix, "the API server rejects the pods of %s: %s", fault.Names(rejected[cause]), strings.TrimPrefix(cause, `pods "`+name+`" is forbidden: `))
	}
}
