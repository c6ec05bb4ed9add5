// Package pdb makes the drain of a Kubernetes node wait until the chain can spare a validator. A PodDisruptionBudget
// alone is not enough: it counts ready pods, and a pod is ready before its validator signs.
//
// The package closes a budget by changing it to allow no eviction, and opens it by restoring the original setting. That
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
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"time"

	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// ClosureAnnotation exists while the guard keeps a budget closed. It stores the original setting, the reason, the time,
// and the command with which a user opens the budget.
const ClosureAnnotation = "rollcall.dev/held"

// setting is the disruption limit of a budget. Kubernetes accepts at most one of the two fields.
type setting struct {
	MinAvailable   *intstr.IntOrString `json:"minAvailable,omitempty"`
	MaxUnavailable *intstr.IntOrString `json:"maxUnavailable,omitempty"`
}

func settingOf(object *policyv1.PodDisruptionBudget) setting {
	return setting{object.Spec.MinAvailable, object.Spec.MaxUnavailable}
}

// closed returns the setting that allows no eviction. It uses the same field as s.
//
// Suppose that the user's manifest sets minAvailable, and the guard closed the budget with maxUnavailable instead.
// Applying the manifest again would leave both fields set, which the API server rejects.
func (s setting) closed() setting {
	if s.MinAvailable != nil {
		return setting{MinAvailable: new(intstr.FromString("100%"))}
	}
	return setting{MaxUnavailable: new(intstr.FromInt32(0))}
}

func (s setting) equals(other setting) bool { return reflect.DeepEqual(s, other) }

// closedRecord is the content of ClosureAnnotation: the record that a budget is closed.
type closedRecord struct {
	setting            // the original setting
	Reason   string    `json:"why"`
	ClosedAt time.Time `json:"since"`
	// QueuedAt is set while the budget would be safe as the only open budget, but must wait until other budgets have
	// had their turn. It is the start of that wait.
	QueuedAt time.Time `json:"queued,omitzero"`
	// OpenerID is the random ID of the call of Open that is about to open the budget. Any other write removes it.
	OpenerID string `json:"claim,omitempty"`
	Network  string `json:"network,omitempty"`
	// Command opens the budget and disables its guard. It works without Rollcall.
	Command string `json:"toOpen,omitempty"`
}

func (h *closedRecord) encode() string {
	b, _ := json.Marshal(h) // this type has no value that JSON cannot encode
	return string(b)
}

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

	cluster, homeCluster string // the cluster that Clients reach, and the cluster of this process; see forCluster
}

// Close closes every budget, and records the reason. It returns the earliest time at which any of the budgets was
// closed, and all errors joined.
func (g Guard) Close(ctx context.Context, reason string) (earliestClosedAt time.Time, err error) {
	all, errs := g.visitAllClusters(ctx, false, func(g Guard, name string) (*budgetState, error) {
		return g.write(ctx, name, nil, g.decideToClose(reason))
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
}

func (b *budgetState) isGuardOff() bool { return b.Annotations[v1alpha1.DrainGuardAnnotation] == "off" }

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
	selector, err := metav1.LabelSelectorAsSelector(object.Spec.Selector)
	if err != nil {
		return nil, fault.New(fault.Config, "read the selector of PodDisruptionBudget %s", name).Wrap(err)
	}
	record, err := readClosure(object)
	if err != nil {
		return nil, err
	}
	original := originalSetting(object, record)
	budget := Budget{
		Name: name, Cluster: g.cluster, Selector: selector, MinAvailable: original.MinAvailable,
		MaxUnavailable: original.MaxUnavailable, ExpectedPods: int(object.Status.ExpectedPods),
	}
	if record != nil {
		budget.ClosedFor = g.Now().Sub(record.ClosedAt)
	}
	return &budgetState{object, record, budget}, nil
}

// decideToClose returns a decide function for write that closes a budget with a reason.
func (g Guard) decideToClose(reason string) func(*budgetState) *closedRecord {
	return func(b *budgetState) *closedRecord {
		next := nextClosure(b.PodDisruptionBudget, b.closure, reason, g.Now())
		if next != nil {
			next.Network, next.Command = g.Network.Name, openCommand(b.PodDisruptionBudget, next.setting)
		}
		return next
	}
}

// openCommand returns the command that restores a closed budget's setting. Its patch is YAML, which needs no escapes in the annotation.
func openCommand(object *policyv1.PodDisruptionBudget, original setting) string {
	field, value := "maxUnavailable", original.MaxUnavailable
	if original.MinAvailable != nil {
		field, value = "minAvailable", original.MinAvailable
	}
	limit := "null"
	if value != nil {
		limit = value.String()
	}
	return fmt.Sprintf("kubectl -n %s patch pdb %s --type=merge -p '{metadata: {annotations: {%s: null, %s: !!str off}}, spec: {%s: %s}}'",
		object.Namespace, object.Name, ClosureAnnotation, v1alpha1.DrainGuardAnnotation, field, limit)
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
		patch := patchFor(current.PodDisruptionBudget, current.closure, desired)
		if patch == nil {
			return current, nil
		}
		patch["metadata"]["resourceVersion"], patch["metadata"]["uid"] = current.ResourceVersion, current.UID
		raw, err := json.Marshal(patch)
		if err != nil {
			return nil, err
		}
		_, err = g.Clients.Kube.PolicyV1().PodDisruptionBudgets(g.Clients.Namespace).
			Patch(ctx, name, types.MergePatchType, raw, metav1.PatchOptions{FieldManager: fieldmanager.RollcallName})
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

// readClosure parses a budget's ClosureAnnotation. It returns nil if there is none.
func readClosure(object *policyv1.PodDisruptionBudget) (*closedRecord, error) {
	text, ok := object.Annotations[ClosureAnnotation]
	if !ok {
		return nil, nil
	}
	h := &closedRecord{}
	if err := json.Unmarshal([]byte(text), h); err != nil {
		return nil, fault.New(fault.Config, "read annotation %s of PodDisruptionBudget %s", ClosureAnnotation, object.Name).Wrap(err).
			WithAdvice("set minAvailable or maxUnavailable to the intended value, then remove the annotation")
	}
	return h, nil
}

// originalSetting returns the setting that the user has chosen for a budget. That is normally the setting in the
// recorded closure. But suppose that the guard has closed the budget with maxUnavailable: 0, and the budget now has
// maxUnavailable: 2. Then the user has edited the closed budget, and the edited setting is returned.
func originalSetting(object *policyv1.PodDisruptionBudget, recorded *closedRecord) setting {
	current := settingOf(object)
	if recorded != nil && current.equals(recorded.closed()) {
		return recorded.setting
	}
	return current
}

// nextClosure returns the closure that a budget should have for the given reason, or nil if the budget should have its
// original setting. A budget whose original setting allows no eviction needs no closure.
func nextClosure(object *policyv1.PodDisruptionBudget, before *closedRecord, reason string, now time.Time) *closedRecord {
	original := originalSetting(object, before)
	if reason == "" || object.Annotations[v1alpha1.DrainGuardAnnotation] == "off" || original.equals(original.closed()) {
		return nil
	}
	next := &closedRecord{setting: original, Reason: reason, ClosedAt: now.UTC().Truncate(time.Second)}
	if before != nil {
		next.ClosedAt = before.ClosedAt
	}
	if reason == reasonAwaitingTurn {
		next.QueuedAt = now.UTC().Truncate(time.Second)
		if before != nil && !before.QueuedAt.IsZero() {
			next.QueuedAt = before.QueuedAt
		}
	}
	return next
}

// patchFor returns the merge patch that changes a budget's closure from before to after, or nil if nothing changes. A
// nil closure means an open budget.
func patchFor(object *policyv1.PodDisruptionBudget, before, after *closedRecord) map[string]map[string]any {
	current, desired := settingOf(object), originalSetting(object, before)
	if after != nil {
		desired = after.closed()
	}
	if !current.equals(desired) || !reflect.DeepEqual(before, after) {
		var annotation any
		if after != nil {
			annotation = after.encode()
		}
		return map[string]map[string]any{
			"metadata": {"annotations": map[string]any{ClosureAnnotation: annotation}},
			"spec":     {"minAvailable": desired.MinAvailable, "maxUnavailable": desired.MaxUnavailable},
		}
	}
	// A budget that takes turns is closed most of the time, and would never accept a server-side apply of its manifest.
	if after != nil && after.QueuedAt.IsZero() {
		return nil
	}
	return releaseOwnershipPatch(object)
}

// releaseOwnershipPatch returns a patch that removes Rollcall as a field manager of the setting. While Rollcall owns
// the field, a user's server-side apply of another value fails with a conflict.
func releaseOwnershipPatch(object *policyv1.PodDisruptionBudget) map[string]map[string]any {
	fields := object.ManagedFields
	for _, name := range []string{"minAvailable", "maxUnavailable"} {
		writers := fieldmanager.Writers(fields, "spec", name)
		if slices.ContainsFunc(writers, func(w fieldmanager.Writer) bool { return w.Kind == fieldmanager.KindRollcall }) {
			fields, _ = fieldmanager.ReleaseField(fields, "spec", name)
		}
	}
	if reflect.DeepEqual(fields, object.ManagedFields) {
		return nil
	}
	return map[string]map[string]any{"metadata": {"managedFields": fields}}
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
