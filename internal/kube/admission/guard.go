// Package admission installs and tests the guard, the ValidatingAdmissionPolicy in manifests/cluster/guard.yaml.
package admission

import (
	"context"
	"errors"
	"fmt"
	"strings"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/rollcall-dev/rollcall"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// GuardName is the name of the policy and of its binding.
const GuardName = "guard.rollcall.dev"

// MissingGuard describes the risk of a cluster without the guard.
const MissingGuard = "the guard is not installed, so helm, kubectl or a GitOps tool can stop bonded validators"

// IsGuardMissing reports whether the cluster is known to lack the guard. Helm installs a chart's CRDs without it.
func IsGuardMissing(ctx context.Context, clients *kube.Clients) bool {
	_, err := clients.Kube.AdmissionregistrationV1().ValidatingAdmissionPolicyBindings().Get(ctx, GuardName, metav1.GetOptions{})
	return apierrors.IsNotFound(err)
}

// InstallGuard creates the policy and its binding, unless they exist.
func InstallGuard(ctx context.Context, clients *kube.Clients, dryRun []string) error {
	file, err := rollcall.Manifests.Open("manifests/cluster/guard.yaml")
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	var policy admissionv1.ValidatingAdmissionPolicy
	var binding admissionv1.ValidatingAdmissionPolicyBinding
	documents := yaml.NewYAMLToJSONDecoder(file)
	if err := errors.Join(documents.Decode(&policy), documents.Decode(&binding)); err != nil {
		return fmt.Errorf("read the guard's manifest: %w", err)
	}
	api, options := clients.Kube.AdmissionregistrationV1(), metav1.CreateOptions{DryRun: dryRun, FieldManager: fieldmanager.RollcallName}
	if _, err = api.ValidatingAdmissionPolicies().Create(ctx, &policy, options); err == nil || apierrors.IsAlreadyExists(err) {
		_, err = api.ValidatingAdmissionPolicyBindings().Create(ctx, &binding, options)
	}
	if err != nil && !apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("install the admission policy %s: %w", GuardName, err)
	}
	return nil
}

// Protects reports whether the guard denies the deletion of a workload. It sends a dry run, which shows more than the
// policy's existence, and needs no permission outside the namespace.
func Protects(ctx context.Context, clients *kube.Clients, workload roster.Workload) (bool, error) {
	remove := clients.Kube.AppsV1().StatefulSets(clients.Namespace).Delete
	if workload.Kind == roster.Deployment {
		remove = clients.Kube.AppsV1().Deployments(clients.Namespace).Delete
	}
	err := remove(ctx, workload.Name, metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}})
	if err != nil && strings.Contains(err.Error(), "'"+GuardName+"'") {
		return true, nil
	}
	return false, err
}
