package doctor

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// wanted is how many validators the network should have.
func (x *examination) wanted() int {
	return int(network.Target(x.n, network.Facts{Runs: x.n.Status.Validators}))
}

// set is the StatefulSet that runs all validators; nil when there is none.
func (x *examination) set(ctx context.Context) *appsv1.StatefulSet {
	u, err := x.d.Workload.List(ctx)
	if err != nil {
		return nil
	}
	return u.Set
}

// manifests looks at who else writes the numbers that Rollcall works with.
func (x *examination) manifests(ctx context.Context) {
	const check = "manifests"
	desired := network.DesiredFor(x.n, network.Facts{Runs: x.n.Status.Validators})
	switch {
	case desired.Copied != "":
		x.add(check, Failed, remedy.New("remove spec.wanted from the manifest, because Rollcall manages this field; to set the count, run %s",
			x.plugin(remedy.ScaleN())), "%s applies a ValidatorNetwork with spec.wanted", desired.Copied)
	case desired.Overridden != nil:
		x.note(check, Differs, "%s", desired.Advice(x.n))
	}
	set := x.set(ctx)
	if set == nil {
		return // each validator has its own, or another check tells
	}
	var by []string
	for _, w := range fieldmanager.Writers(set.ManagedFields, "spec", "replicas") {
		if w.Kind == fieldmanager.Manifest && !ownsOnlyDefault(w, set) && fieldmanager.GitOps(set) == "" { // the field's owner shows nothing about those tools' settings
			by = append(by, w.Name)
		}
	}
	if len(by) == 0 {
		if desired.Copied == "" && desired.Overridden == nil && fieldmanager.GitOps(set) == "" {
			x.note(check, OK, "no manifest sets a conflicting validator count")
		}
		return
	}
	who := strings.Join(by, ", ")
	kept, err := x.kept(ctx, set)
	switch {
	case err != nil:
		x.note(check, Unknown, "%s applies StatefulSet %s with spec.replicas; cannot check whether the API server preserves the current value: %v", who, set.Name, err)
	case kept:
		x.note(check, OK, "%s applies StatefulSet %s with spec.replicas, and the API server preserves the current value", who, set.Name)
	default:
		x.add(check, Failed, remedy.New("keep the number in the manifest current, or remove it safely (docs/guides/manifests.md), or on Kubernetes 1.36 or later, in a checkout of Rollcall's repository, run %s",
			remedy.Kubectl("apply -f manifests/components/keep-replicas/policy.yaml")),
			"%s applies StatefulSet %s with spec.replicas, which can stop validators that are still in consensus", who, set.Name)
	}
}

// ownsOnlyDefault reports whether kubectl apply owns spec.replicas although its manifest omits the field. The
// creator of an object also owns its defaults.
func ownsOnlyDefault(w fieldmanager.Writer, set *appsv1.StatefulSet) bool {
	var applied appsv1.StatefulSet
	err := json.Unmarshal([]byte(set.Annotations[corev1.LastAppliedConfigAnnotation]), &applied)
	return w.Name == "kubectl-client-side-apply" && err == nil && applied.Spec.Replicas == nil
}

// kept asks the API server, without changing anything, whether it keeps the replicas
// whatever is applied.
func (x *examination) kept(ctx context.Context, set *appsv1.StatefulSet) (bool, error) {
	is := workload.Replicas(set)
	patch, err := json.Marshal(map[string]any{"spec": map[string]any{"replicas": is + 1}})
	if err != nil {
		return false, err
	}
	got, err := x.clientsOf(0).Kube.AppsV1().StatefulSets(set.Namespace).Patch(ctx, set.Name, types.MergePatchType, patch,
		metav1.PatchOptions{FieldManager: "rollcall-doctor", DryRun: []string{metav1.DryRunAll}})
	if apierrors.IsForbidden(err) {
		return false, fmt.Errorf("you do not have permission to patch the StatefulSet")
	}
	if err != nil {
		return false, err
	}
	return workload.Replicas(got) == is, nil
}
