package network

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file resets a ValidatorNetwork when its chain is replaced with a new chain, as happens when a test network
// restarts from genesis.

// ResetForNewChain resets a network's state for a new chain with the given number of validators. If validators is 0, it
// uses the number in the most recently applied manifest. The function lists the status fields to keep, so a field that
// is added to the API later is reset by default.
func ResetForNewChain(n *v1alpha1.ValidatorNetwork, validators int32) {
	desired := TargetCount(n, CountInputs{})
	RecordManifestCounts(n)
	old := n.Status
	n.Status = v1alpha1.ValidatorNetworkStatus{
		// Token is the lock's fencing token, which must never decrease.
		Token: old.Token, Revision: old.Revision, Selector: old.Selector, Storage: old.Storage, Roster: keyLocations(old.Roster),
		// Drop the validator counts that Rollcall itself wrote. They would imply that a run has already accepted a
		// count for the new chain.
		Manifests: slices.DeleteFunc(old.Manifests, func(m v1alpha1.ManifestNumbers) bool { return m.By == fieldManager }),
		// Keep only KeyReturned. It warns that a Secret holds a key that also exists at another signer, on any chain.
		Conditions: slices.DeleteFunc(old.Conditions, func(c metav1.Condition) bool { return c.Type != v1alpha1.ConditionKeyReturned }),
	}
	if validators > 0 {
		desired = validators
	} else if len(n.Status.Manifests) > 0 {
		desired = n.Status.Manifests[0].Validators
	}
	desired = min(max(desired, n.Spec.Safety.MinValidators), n.Spec.Safety.MaxValidators)
	n.Spec.Wanted, n.Spec.Validators, n.Status.Wanted, n.Spec.Retired = desired, desired, desired, nil
	// Keep an upgrade only if a user (not Rollcall) has listed it, and it has no halt height. A halt height refers to
	// the old chain. The upgrades that are kept have no effect until the new chain votes for them.
	n.Spec.Upgrades = slices.DeleteFunc(n.Spec.Upgrades, func(u v1alpha1.UpgradeSpec) bool {
		return u.HaltHeight > 0 || !fieldmanager.UserOwnsListItem(n.ManagedFields, u.Name, "spec", "upgrades")
	})
	SetReady(n, false, ReasonUnverified, "the new chain has not been checked yet")
}

// keyLocations reduces the validator entries of status.roster to where each consensus key is: in which cluster, at a
// remote signer, or in another ValidatorNetwork. These facts remain true on a new chain, and prevent a key from
// signing in two places.
func keyLocations(entries []v1alpha1.RosterEntry) (kept []v1alpha1.RosterEntry) {
	for _, entry := range entries {
		location := v1alpha1.RosterEntry{Ordinal: entry.Ordinal, Name: entry.Name, Cluster: entry.Cluster, RemoteSigner: entry.RemoteSigner, State: bondUnknown}
		if chain.Status(entry.State) == chain.Moved {
			location.State, location.Operator = entry.State, entry.Operator
		}
		if location.State != bondUnknown || location.RemoteSigner {
			location.Address = entry.Address
		}
		if location.Address != "" || location.Cluster != "" {
			kept = append(kept, location)
		}
	}
	return kept
}

// Recreate changes the chain ID of a single-cluster ValidatorNetwork. That field is immutable, so the object is
// deleted and created again. The name stays the same, so the RBAC Role and the lock still apply. The new object has
// no status; the caller must write it.
func (s *Store) Recreate(ctx context.Context, chainID string, dryRun bool) error {
	current, err := s.read(ctx)
	if err != nil {
		return err
	}
	n, objects := current.network, current.replicas[0].objects
	spec := applyMergePatch(objectField(current.document, "spec"), document{"chain": document{"chainID": chainID}})
	replacement := &unstructured.Unstructured{Object: document{"spec": spec}}
	replacement.SetGroupVersionKind(v1alpha1.NetworkKind)
	replacement.SetName(n.Name)
	replacement.SetNamespace(n.Namespace)
	replacement.SetLabels(n.Labels)
	replacement.SetAnnotations(n.Annotations)
	replacement.SetOwnerReferences(n.OwnerReferences)
	create := func(ctx context.Context, dryRun ...string) error {
		_, err := objects.Create(ctx, replacement, metav1.CreateOptions{FieldManager: fieldManager, DryRun: dryRun})
		if apierrors.IsAlreadyExists(err) {
			return nil
		}
		return explainAPIError(err, "create", n.Namespace, n.Name)
	}
	// Before deleting anything, check with a dry run that the API server would accept the new object.
	if err := create(ctx, metav1.DryRunAll); err != nil {
		return err
	}
	options := metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(n.UID))}
	if dryRun {
		options.DryRun = []string{metav1.DryRunAll}
		if err := objects.Delete(ctx, n.Name, options); !kube.IsGuardDenial(err) {
			return explainAPIError(err, "delete", n.Namespace, n.Name)
		}
		return nil
	}
	// The status still lists the validators of the previous chain as bonded.
	teardown := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:"true"}}}`, v1alpha1.TeardownAnnotation)
	if _, err := objects.Patch(ctx, n.Name, types.MergePatchType, teardown, metav1.PatchOptions{FieldManager: fieldManager}); err != nil {
		return explainAPIError(err, "patch", n.Namespace, n.Name)
	}
	// Ignore cancellation, because an interruption between the delete and the create would lose the spec. Create the
	// object even if the delete returns an error, because the delete might have succeeded and only its response was
	// lost.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 4*kube.RequestTimeout)
	defer cancel()
	deleteErr := objects.Delete(ctx, n.Name, options)
	if err := kube.RetryIdempotentWrite(ctx, func() error { return create(ctx) }); err != nil {
		manifest, _ := json.Marshal(replacement) // cannot fail, because the object was decoded from JSON
		return fault.ReplaceAdvice(fault.New(fault.CodeOf(err), "ValidatorNetwork %s was not created again", n.Name).Wrap(err).WithDefaultAdvice(),
			"pass this manifest to %s: %s", remedy.Kubectl("create -f -"), manifest)
	}
	n, err = s.Get(ctx)
	if err != nil || n.Spec.Chain.ChainID == chainID {
		return err
	}
	return fault.New(fault.Transient, "ValidatorNetwork %s still has chain ID %s", n.Name, n.Spec.Chain.ChainID).Wrap(deleteErr).
		WithAdvice("if a tool applies its manifest, change the ID there; then %s", remedy.RunCommandAgain)
}
