package network

import (
	"context"
	"encoding/json"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// ForgetChain resets a network's state for a new chain with the given number of validators; 0 selects the
// manifest's count. It lists the status fields to keep, so a field that is added later is reset by default.
func ForgetChain(n *v1alpha1.ValidatorNetwork, validators int32) {
	desired := Target(n, Facts{})
	Note(n)
	old := n.Status
	n.Status = v1alpha1.ValidatorNetworkStatus{
		Token: old.Token, Revision: old.Revision, Selector: old.Selector, Storage: old.Storage, Roster: keyLocations(old.Roster),
		// A count that Rollcall wrote would imply that a plan was accepted for the new chain.
		Manifests:  slices.DeleteFunc(old.Manifests, func(m v1alpha1.ManifestNumbers) bool { return m.By == fieldManager }),
		Conditions: slices.DeleteFunc(old.Conditions, func(c metav1.Condition) bool { return c.Type != v1alpha1.ConditionKeyReturned }),
	}
	if validators > 0 {
		desired = validators
	} else if len(n.Status.Manifests) > 0 {
		desired = n.Status.Manifests[0].Validators
	}
	desired = min(max(desired, n.Spec.Safety.MinValidators), n.Spec.Safety.MaxValidators)
	n.Spec.Wanted, n.Spec.Validators, n.Status.Wanted, n.Spec.Retired = desired, desired, desired, nil
	// An entry without a halt height has no effect until the new chain votes for it.
	n.Spec.Upgrades = slices.DeleteFunc(n.Spec.Upgrades, func(u v1alpha1.UpgradeSpec) bool {
		return u.HaltHeight > 0 || !fieldmanager.UserHasEntry(n.ManagedFields, u.Name, "spec", "upgrades")
	})
	SetReady(n, false, ReasonUnverified, "the new chain has not been checked yet")
}

// keyLocations reduces status.roster to where each key is. That prevents a key from signing in two places, and
// remains true on a new chain.
func keyLocations(all []v1alpha1.RosterEntry) (kept []v1alpha1.RosterEntry) {
	for _, e := range all {
		k := v1alpha1.RosterEntry{Ordinal: e.Ordinal, Name: e.Name, Cluster: e.Cluster, RemoteSigner: e.RemoteSigner, State: unknown}
		if chain.Status(e.State) == chain.Moved {
			k.State, k.Operator = e.State, e.Operator
		}
		if k.State != unknown || k.RemoteSigner {
			k.Address = e.Address
		}
		if k.Address != "" || k.Cluster != "" {
			kept = append(kept, k)
		}
	}
	return kept
}

// Recreate replaces a network in one cluster with an object that has another chain ID, because that field is immutable.
// The name stays, and with it the Role and the lock. The caller writes the status again.
func (s *Store) Recreate(ctx context.Context, chainID string, dryRun bool) error {
	r, err := s.read(ctx)
	if err != nil {
		return err
	}
	n, objects := r.network, r.replicas[0].objects
	spec := merged(part(r.document, "spec"), document{"chain": document{"chainID": chainID}})
	next := &unstructured.Unstructured{Object: document{"spec": spec}}
	next.SetGroupVersionKind(v1alpha1.NetworkKind)
	next.SetName(n.Name)
	next.SetNamespace(n.Namespace)
	next.SetLabels(n.Labels)
	next.SetAnnotations(n.Annotations)
	next.SetOwnerReferences(n.OwnerReferences)
	create := func(ctx context.Context, dryRun ...string) error {
		_, err := objects.Create(ctx, next, metav1.CreateOptions{FieldManager: fieldManager, DryRun: dryRun})
		if apierrors.IsAlreadyExists(err) {
			return nil
		}
		return explain(err, "create", n.Namespace, n.Name)
	}
	if err := create(ctx, metav1.DryRunAll); err != nil {
		return err
	}
	options := metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(n.UID))}
	if dryRun {
		options.DryRun = []string{metav1.DryRunAll}
		return explain(objects.Delete(ctx, n.Name, options), "delete", n.Namespace, n.Name)
	}
	// Ignore cancellation, because an interruption between the delete and the create would lose the spec.
	// Create even if the delete fails, because only its response may have been lost.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 4*kube.RequestTimeout)
	defer cancel()
	deleteErr := objects.Delete(ctx, n.Name, options)
	if err := kube.Repeat(ctx, func() error { return create(ctx) }); err != nil {
		manifest, _ := json.Marshal(next) // it was decoded from JSON
		return fault.ReplaceHints(fault.New(fault.CodeOf(err), "ValidatorNetwork %s was not created again", n.Name).Wrap(err).DefaultHint(),
			"pass this manifest to %s: %s", remedy.Kubectl("create -f -"), manifest)
	}
	n, err = s.Get(ctx)
	if err != nil || n.Spec.Chain.ChainID == chainID {
		return err
	}
	return fault.New(fault.Transient, "ValidatorNetwork %s still has chain ID %s", n.Name, n.Spec.Chain.ChainID).Wrap(deleteErr).
		Hint("if a tool applies its manifest, change the ID there; then %s", remedy.CommandAgain)
}
