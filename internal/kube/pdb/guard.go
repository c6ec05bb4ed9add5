// Package pdb makes the drain of a Kubernetes node wait until the chain can spare a validator. A PodDisruptionBudget
// alone is not enough: it counts ready pods, and a pod is ready before its validator signs.
//
// The package closes a budget by removing its limit, and opens it by restoring the original setting. That
// setting is stored in an annotation, so any later process can restore it exactly. It is restored immediately if a user
// disables the guard for the budget (see v1alpha1.DrainGuardAnnotation).
//
// Several budgets are open at the same time only if the chain can tolerate an eviction under each of them at once.
// Otherwise they take turns. This rule holds even if several Rollcall processes run concurrently. The package cannot
// prevent a direct pod deletion, which ignores budgets.
package pdb

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Guard closes and opens a set of PodDisruptionBudgets.
type Guard struct {
	Clients *kube.Clients
	Network *v1alpha1.ValidatorNetwork
	// HasAllPods lets Open update Rollcall's own budgets; see Coverage.Ensure.
	HasAllPods bool
	Log        *slog.Logger
	Now        func() time.Time
	// Clusters are the clusters to search for the budgets. If it is empty, all budgets are in the cluster of Clients.
	Clusters []Cluster

	cluster, homeCluster string    // the cluster that Clients reach, and the cluster of this process; see forCluster
	coverage             *Coverage // of that cluster
}

// Close closes every budget, and records the reason. It returns the earliest time at which any of the budgets was
// closed, and all errors joined.
func (g Guard) Close(ctx context.Context, reason string) (earliestClosedAt time.Time, err error) {
	all, errs := g.visitAllClusters(ctx, false, func(g Guard, name string) (*budgetState, error) {
		return g.write(ctx, name, nil, g.decideToClose(cause{Reason: reason}))
	})
	results := writeResults{errs: errs}
	for _, b := range all {
		results.add(b, nil)
	}
	return results.earliestClosedAt, errors.Join(results.errs...)
}

// budgetState is a PodDisruptionBudget as it was read.
type budgetState struct {
	*policyv1.PodDisruptionBudget
	closure  *closedRecord // nil while the budget is open
	original Budget
	coverage *Coverage
}

func (b *budgetState) isGuardOff() bool { return isGuardOff(b.PodDisruptionBudget) }

// writeResults collects the results of writes.
type writeResults struct {
	earliestClosedAt   time.Time // when the budget that has been closed longest was closed
	evictionInProgress bool      // the API server has granted an eviction whose pod may still look healthy
	errs               []error
}

func (o *writeResults) add(b *budgetState, err error) {
	if err != nil {
		o.errs = append(o.errs, err)
		return
	}
	o.evictionInProgress = o.evictionInProgress || len(b.Status.DisruptedPods) > 0
	if b.closure != nil && (o.earliestClosedAt.IsZero() || b.closure.ClosedAt.Before(o.earliestClosedAt)) {
		o.earliestClosedAt = b.closure.ClosedAt
	}
}

func (g Guard) read(ctx context.Context, name string) (*budgetState, error) {
	object, err := g.Clients.Kube.PolicyV1().PodDisruptionBudgets(g.Clients.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, g.wrapAPIError(err, "get", name)
	}
	b, err := g.coverage.stateOf(object, g.cluster)
	if err == nil && b.closure != nil {
		b.original.ClosedFor = g.Now().Sub(b.closure.ClosedAt)
	}
	return b, err
}

// decideToClose returns a decide function for write that closes a budget.
func (g Guard) decideToClose(why cause) func(*budgetState) *closedRecord {
	return func(b *budgetState) *closedRecord {
		next := nextClosure(b, why, g.Now())
		if next != nil {
			next.Network = g.Network.Name
		}
		return next
	}
}

// maxWriteAttempts bounds the retries after conflicts with the disruption controller, which also writes the budget.
const maxWriteAttempts = 10

// write updates a budget by compare-and-swap, and returns its new state. decide returns the closure that the budget
// should have, or nil to open the budget. current is the state to start from; if it is nil, write reads the budget.
func (g Guard) write(ctx context.Context, name string, current *budgetState, decide func(*budgetState) *closedRecord) (_ *budgetState, err error) {
	for range maxWriteAttempts {
		if current == nil {
			if current, err = g.read(ctx, name); err != nil {
				return nil, err
			}
		}
		desired := decide(current)
		patch := patchFor(current, desired)
		if patch == nil {
			return current, nil
		}
		patch.Metadata.ResourceVersion, patch.Metadata.UID = current.ResourceVersion, string(current.UID)
		_, err = g.Clients.Kube.PolicyV1().PodDisruptionBudgets(g.Clients.Namespace).
			Patch(ctx, name, types.MergePatchType, patch.encode(), metav1.PatchOptions{FieldManager: fieldmanager.RollcallName})
		if err != nil && !apierrors.IsConflict(err) {
			return nil, g.wrapAPIError(err, "patch", name)
		}
		if err == nil {
			g.logChange(name, current.closure, desired)
		}
		current = nil // read the budget again, even after a successful patch; the loop ends when nothing is left to change
	}
	return nil, fault.New(fault.Transient, "patch PodDisruptionBudget %s: too many conflicting updates", name)
}

func (g Guard) logChange(name string, before, after *closedRecord) {
	switch {
	case after != nil && after.OpenerID != "": // Open is about to open the budget, and that write is logged instead
	case cmp.Or(after, before) != nil && !cmp.Or(after, before).QueuedAt.IsZero():
		g.Log.Debug("alternating between disruption budgets", "budget", name, "open", after == nil) // too frequent for the level Info
	case after != nil:
		g.Log.Info("node drains are blocked", "budget", name, "why", after.Reason)
	case before != nil:
		g.Log.Info("node drains are allowed again", "budget", name, "waited", g.Now().Sub(before.ClosedAt).Round(time.Second).String())
	}
}

// errMissing is wrapped by the error for a budget that was deleted after it was listed.
var errMissing = errors.New("does not exist")

// wrapAPIError adds advice to an error of the API server.
func (g Guard) wrapAPIError(err error, verb, name string) error {
	switch {
	case g.cluster != "" && g.cluster != g.homeCluster && (apierrors.IsForbidden(err) || apierrors.IsUnauthorized(err)):
		return fault.New(fault.Config, "%s PodDisruptionBudget %s/%s: %w", verb, g.Clients.Namespace, name, err).
			WithAdvice("renew the member's credentials and permissions: %s, then %s", remedy.AddCluster(g.cluster), remedy.ApplyRBAC())
	case apierrors.IsNotFound(err):
		return fault.New(fault.Transient, "PodDisruptionBudget %s/%s %w", g.Clients.Namespace, name, errMissing)
	}
	return kube.WrapAPIError(err, verb, "poddisruptionbudgets.policy", g.Clients.Namespace, name)
}
