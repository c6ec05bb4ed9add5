// Package admission installs and tests the guard, the ValidatingAdmissionPolicies in manifests/cluster/guard.yaml.
package admission

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/rollcall-dev/rollcall"
	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// MissingGuard describes the risk of a cluster without the guard.
const MissingGuard = "the guard is not installed or is outdated, so helm, kubectl or a GitOps tool can stop bonded validators"

// policy is one of the guard's policies, with its binding.
type policy struct {
	admissionv1.ValidatingAdmissionPolicy
	binding admissionv1.ValidatingAdmissionPolicyBinding
}

func readPolicies() (all []policy, _ error) {
	text, err := fs.ReadFile(rollcall.Manifests, "manifests/cluster/guard.yaml")
	for documents := yaml.NewYAMLToJSONDecoder(bytes.NewReader(text)); err == nil; {
		var p policy
		if err = documents.Decode(&p.ValidatingAdmissionPolicy); errors.Is(err, io.EOF) {
			return all, nil
		}
		err = errors.Join(err, documents.Decode(&p.binding))
		all = append(all, p)
	}
	return nil, fmt.Errorf("read the guard's manifest: %w", err)
}

// IsGuardMissing reports whether the cluster is known to lack one of the guard's policies. Helm installs a chart's CRDs without them.
func IsGuardMissing(ctx context.Context, clients *kube.Clients) bool {
	policies, _ := readPolicies() // InstallGuard reports the error
	for i := range policies {
		if _, err := clients.Kube.AdmissionregistrationV1().ValidatingAdmissionPolicyBindings().Get(ctx, policies[i].Name, metav1.GetOptions{}); err != nil {
			return apierrors.IsNotFound(err)
		}
	}
	return false
}

// InstallGuard applies the policies and their bindings.
func InstallGuard(ctx context.Context, clients *kube.Clients, dryRun []string) error {
	policies, err := readPolicies()
	if err != nil {
		return err
	}
	api, options := clients.Kube.AdmissionregistrationV1(), metav1.PatchOptions{DryRun: dryRun, FieldManager: fieldmanager.RollcallName, Force: new(true)}
	for i := range policies {
		p := &policies[i]
		definition, errDefinition := json.Marshal(p.ValidatingAdmissionPolicy)
		binding, errBinding := json.Marshal(p.binding)
		err := errors.Join(errDefinition, errBinding)
		if err == nil {
			_, err = api.ValidatingAdmissionPolicies().Patch(ctx, p.Name, types.ApplyPatchType, definition, options)
		}
		if err == nil {
			_, err = api.ValidatingAdmissionPolicyBindings().Patch(ctx, p.Name, types.ApplyPatchType, binding, options)
		}
		if err != nil {
			return fmt.Errorf("install the admission policy %s: %w", p.Name, err)
		}
	}
	return nil
}

// Protects reports whether the guard denies the deletion of a workload, and that of its network, unless the user may not delete the network. It sends
// dry runs, which show more than the policies' existence, and need no permission outside the namespace.
func Protects(ctx context.Context, clients *kube.Clients, network string, workload roster.Workload) (bool, error) {
	remove, dryRun := clients.Kube.AppsV1().StatefulSets(clients.Namespace).Delete, metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}}
	if workload.Kind == roster.Deployment {
		remove = clients.Kube.AppsV1().Deployments(clients.Namespace).Delete
	}
	if err := remove(ctx, workload.Name, dryRun); !kube.IsGuardDenial(err) {
		return false, err
	}
	return clients.Dynamic.Resource(v1alpha1.NetworkResource).Namespace(clients.Namespace).Delete(ctx, network, dryRun) != nil, nil
}
