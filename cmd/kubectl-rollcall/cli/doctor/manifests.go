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

// desiredCount returns the desired number of validators.
func (e *examination) desiredCount() int {
	return int(network.TargetCount(e.network, network.CountInputs{RunningValidators: e.network.Status.Validators}))
}

// sharedStatefulSet returns the StatefulSet that runs all validators, or nil if there is none.
func (e *examination) sharedStatefulSet(ctx context.Context) *appsv1.StatefulSet {
	workloads, err := e.session.Workload.List(ctx)
	if err != nil {
		return nil
	}
	return workloads.SharedStatefulSet
}

// checkManifests checks whether applying the user's manifests would overwrite the validator count that Rollcall has set, in spec.wanted or in
// the StatefulSet's replicas.
func (e *examination) checkManifests(ctx context.Context) {
	const check = "manifests"
	desired := network.ResolveDesiredCount(e.network, network.CountInputs{RunningValidators: e.network.Status.Validators})
	switch {
	case desired.IgnoredManager != "":
		e.reportWithFix(check, Failed,
			remedy.New("remove spec.wanted from the manifest, because Rollcall manages this field; to set the count, run %s",
				e.pluginCommand(remedy.ScaleN())), "%s applies a ValidatorNetwork with spec.wanted", desired.IgnoredManager)
	case desired.OverriddenManifest != nil:
		e.report(check, Differs, "%s", desired.Advice(e.network))
	}
	set := e.sharedStatefulSet(ctx)
	if set == nil {
		return // each validator has its own workload, or checkWorkloads reports the error
	}
	var writers []string
	for _, writer := range fieldmanager.Writers(set.ManagedFields, "spec", "replicas") {
		// Skip Flux and Argo CD, because managedFields does not show whether they are configured to ignore spec.replicas.
		if writer.Kind == fieldmanager.KindManifest && !ownsOnlyDefault(writer, set) && fieldmanager.GitOpsTool(set) == "" {
			writers = append(writers, writer.Name)
		}
	}
	if len(writers) == 0 {
		if desired.IgnoredManager == "" && desired.OverriddenManifest == nil && fieldmanager.GitOpsTool(set) == "" {
			e.report(check, OK, "no manifest sets a conflicting validator count")
		}
		return
	}
	writerNames := strings.Join(writers, ", ")
	preserved, err := e.preservesReplicas(ctx, set)
	switch {
	case err != nil:
		e.report(check, Unknown,
			"%s applies StatefulSet %s with spec.replicas; cannot check whether the API server preserves the current value: %v",
			writerNames, set.Name, err)
	case preserved:
		e.report(check, OK, "%s applies StatefulSet %s with spec.replicas, and the API server preserves the current value",
			writerNames, set.Name)
	default:
		e.reportWithFix(check, Failed,
			remedy.New("keep the number in the manifest current, or remove it safely (docs/guides/manifests.md), or on Kubernetes 1.36 or later, in a checkout of Rollcall's repository, run %s",
				remedy.Kubectl("apply -f manifests/components/keep-replicas/policy.yaml")),
			"%s applies StatefulSet %s with spec.replicas, which can stop validators that are still in consensus", writerNames, set.Name)
	}
}

// ownsOnlyDefault reports whether kubectl apply owns spec.replicas in managedFields although its manifest omits the field. That happens
// because the creator of an object also owns the fields that were defaulted.
func ownsOnlyDefault(w fieldmanager.Writer, set *appsv1.StatefulSet) bool {
	var applied appsv1.StatefulSet
	err := json.Unmarshal([]byte(set.Annotations[corev1.LastAppliedConfigAnnotation]), &applied)
	return w.Name == "kubectl-client-side-apply" && err == nil && applied.Spec.Replicas == nil
}

// preservesReplicas sends a dry-run patch to find out whether an admission policy preserves the current
// spec.replicas.
func (e *examination) preservesReplicas(ctx context.Context, set *appsv1.StatefulSet) (bool, error) {
	current := workload.Replicas(set)
	patch, err := json.Marshal(map[string]any{"spec": map[string]any{"replicas": current + 1}})
	if err != nil {
		return false, err
	}
	patched, err := e.clientsOf(0).Kube.AppsV1().StatefulSets(set.Namespace).Patch(ctx, set.Name, types.MergePatchType, patch,
		metav1.PatchOptions{FieldManager: "rollcall-doctor", DryRun: []string{metav1.DryRunAll}})
	if apierrors.IsForbidden(err) {
		return false, fmt.Errorf("you do not have permission to patch the StatefulSet")
	}
	if err != nil {
		return false, err
	}
	return workload.Replicas(patched) == current, nil
}
