package pdb

import (
	"cmp"
	"encoding/json"
	"reflect"
	"slices"
	"time"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file defines how a budget is closed, and what it records meanwhile.
//
// A closed budget has no limit at all. The disruption controller then expects no pods, and the API server refuses the eviction of
// every running pod, whether it is ready or not. maxUnavailable: 0 would not do, because it counts against the replicas: a scale-down
// opens it for as many evictions as pods have yet to terminate. Nor would a high minAvailable, because the next apply of a manifest
// with maxUnavailable would leave both fields set, which the API server rejects.

// The annotations of a closed budget.
const (
	// ClosureAnnotation has the reason, and on its second line the command with which a user opens the budget.
	ClosureAnnotation = "rollcall.dev/held"
	// recordAnnotation has the closedRecord.
	recordAnnotation = "rollcall.dev/held-state"
)

// setting has the fields of a budget that allow evictions. The zero value is the setting of a closed budget.
type setting struct {
	MinAvailable   *intstr.IntOrString `json:"minAvailable,omitempty"`
	MaxUnavailable *intstr.IntOrString `json:"maxUnavailable,omitempty"`
	// EvictsUnready stands for unhealthyPodEvictionPolicy: AlwaysAllow, under which no limit applies to an unready pod.
	EvictsUnready bool `json:"evictsUnready,omitempty"`
}

func settingOf(spec policyv1.PodDisruptionBudgetSpec) setting {
	policy := spec.UnhealthyPodEvictionPolicy
	return setting{spec.MinAvailable, spec.MaxUnavailable, policy != nil && *policy == policyv1.AlwaysAllow}
}

func (s setting) hasLimit() bool { return s.MinAvailable != nil || s.MaxUnavailable != nil }

func (s setting) equals(other setting) bool { return reflect.DeepEqual(s, other) }

// budgetPatch is a JSON merge patch of a budget. A nil value in one of its maps removes that field.
type budgetPatch struct {
	Metadata struct {
		ResourceVersion string                      `json:"resourceVersion,omitempty"`
		UID             string                      `json:"uid,omitempty"`
		Annotations     map[string]*string          `json:"annotations,omitempty"`
		ManagedFields   []metav1.ManagedFieldsEntry `json:"managedFields,omitempty"`
	} `json:"metadata,omitzero"`
	Spec map[string]any `json:"spec,omitempty"`
}

func (p *budgetPatch) encode() []byte {
	encoded, _ := json.Marshal(p) // this type has no value that JSON cannot encode
	return encoded
}

// settingPatch returns the patch that changes one setting into another.
func settingPatch(from, to setting) *budgetPatch {
	patch := &budgetPatch{Spec: map[string]any{}}
	if !reflect.DeepEqual(from.MinAvailable, to.MinAvailable) {
		patch.Spec["minAvailable"] = to.MinAvailable
	}
	if !reflect.DeepEqual(from.MaxUnavailable, to.MaxUnavailable) {
		patch.Spec["maxUnavailable"] = to.MaxUnavailable
	}
	if from.EvictsUnready != to.EvictsUnready {
		patch.Spec["unhealthyPodEvictionPolicy"] = map[bool]*policyv1.UnhealthyPodEvictionPolicyType{true: new(policyv1.AlwaysAllow)}[to.EvictsUnready]
	}
	return patch
}

// closedRecord is the record that a budget is closed.
type closedRecord struct {
	setting // the original setting
	cause
	ClosedAt time.Time `json:"since"`
	// QueuedAt is set while the budget would be safe as the only open budget, but must wait until other budgets have
	// had their turn. It is the start of that wait.
	QueuedAt time.Time `json:"queued,omitzero"`
	// OpenerID is the random ID of the call of Open that is about to open the budget. Any other write removes it.
	OpenerID string `json:"claim,omitempty"`
	Network  string `json:"network,omitempty"`
}

// cause is the stored form of the finding that has closed a budget.
type cause struct {
	Reason   string           `json:"why"`
	Check    diag.Check       `json:"check,omitempty"`
	Fix      string           `json:"fix,omitempty"`
	Commands []remedy.Command `json:"commands,omitempty"`
}

func causeOf(f diag.Finding) cause {
	return cause{f.Text().String(), f.Check, f.FullAdvice().String(), f.FullAdvice().Commands()}
}

func (c cause) finding() diag.Finding {
	return diag.Finding{Check: c.Check, Message: c.Reason, Advice: remedy.RestoreAdvice(c.Fix, c.Commands)}
}

// annotations returns the annotations of a budget with this record, which may be nil.
func (r *closedRecord) annotations(object *policyv1.PodDisruptionBudget) map[string]*string {
	if r == nil {
		return map[string]*string{ClosureAnnotation: nil, recordAnnotation: nil}
	}
	encoded, _ := json.Marshal(r) // this type has no value that JSON cannot encode
	text := remedy.Join("; ", remedy.Text(r.Reason), remedy.Text(r.Fix)).String() +
		"\nTo open this budget and end its guard: " + openCommand(object, r.setting).String()
	return map[string]*string{ClosureAnnotation: &text, recordAnnotation: new(string(encoded))}
}

// openCommand returns the command that restores a closed budget's setting, and disables its guard. It works without Rollcall.
func openCommand(object *policyv1.PodDisruptionBudget, original setting) remedy.Command {
	patch := settingPatch(setting{}, original)
	patch.Metadata.Annotations = map[string]*string{ClosureAnnotation: nil, recordAnnotation: nil, v1alpha1.DrainGuardAnnotation: new("off")}
	return remedy.Kubectl("patch pdb %s --type=merge -p %s", object.Name, operation.ShellJoin(string(patch.encode()))).InNamespace(object.Namespace)
}

// readClosure returns a budget's record, which is nil for an open budget, and the setting that the user has chosen.
//
// Suppose that the guard has closed a budget with maxUnavailable: 1, and the budget now has maxUnavailable: 2. A user has then
// edited or applied it, and the new value counts.
func readClosure(object *policyv1.PodDisruptionBudget) (record *closedRecord, original setting, _ error) {
	current := settingOf(object.Spec)
	text, isClosed := object.Annotations[recordAnnotation]
	if !isClosed {
		text, current, isClosed = earlierClosure(object)
		if !isClosed {
			return nil, current, nil
		}
	}
	record = &closedRecord{}
	if err := json.Unmarshal([]byte(text), record); err != nil {
		return nil, current, fault.New(fault.Config, "read the closure of PodDisruptionBudget %s", object.Name).Wrap(err).
			WithAdvice("set minAvailable or maxUnavailable to the intended value, then remove the annotations %s and %s", ClosureAnnotation, recordAnnotation)
	}
	original = record.setting
	if current.hasLimit() {
		original = current
	}
	original.EvictsUnready = current.EvictsUnready || record.EvictsUnready && object.Spec.UnhealthyPodEvictionPolicy == nil
	return record, original, nil
}

// IsReopened reports whether another client has given a closed budget its setting again, as an apply of its manifest does.
func IsReopened(object *policyv1.PodDisruptionBudget) bool {
	return object.Annotations[recordAnnotation] != "" && !settingOf(object.Spec).equals(setting{}) && !isGuardOff(object)
}

func isGuardOff(object *policyv1.PodDisruptionBudget) bool {
	return object.Annotations[v1alpha1.DrainGuardAnnotation] == "off"
}

// nextClosure returns the record with which a budget is closed, or nil if the budget should keep its original setting.
func nextClosure(b *budgetState, why cause, now time.Time) *closedRecord {
	if isGuardOff(b.PodDisruptionBudget) || b.original.equals(setting{}) {
		return nil
	}
	now = now.UTC().Truncate(time.Second)
	before := cmp.Or(b.closure, &closedRecord{ClosedAt: now})
	next := &closedRecord{setting: b.original.setting, cause: why, ClosedAt: before.ClosedAt}
	if why.Reason == reasonAwaitingTurn {
		next.QueuedAt = cmp.Or(before.QueuedAt, now)
	}
	return next
}

// patchFor returns the patch that gives a budget a closure, or nil if nothing changes. A nil closure means an open budget.
func patchFor(b *budgetState, closure *closedRecord) *budgetPatch {
	desired := b.original.setting
	if closure != nil {
		desired = setting{}
	}
	patch := settingPatch(settingOf(b.Spec), desired)
	patch.Metadata.Annotations = closure.annotations(b.PodDisruptionBudget)
	for name, value := range patch.Metadata.Annotations {
		if current, exists := b.Annotations[name]; exists != (value != nil) || exists && current != *value {
			return patch
		}
	}
	if len(patch.Spec) > 0 {
		return patch
	}
	return releaseOwnershipPatch(b.PodDisruptionBudget)
}

// releaseOwnershipPatch returns a patch that removes Rollcall as a field manager of the setting. While Rollcall owns
// a field, a user's server-side apply of another value fails with a conflict.
func releaseOwnershipPatch(object *policyv1.PodDisruptionBudget) *budgetPatch {
	fields := object.ManagedFields
	for _, name := range []string{"minAvailable", "maxUnavailable", "unhealthyPodEvictionPolicy"} {
		writers := fieldmanager.Writers(fields, "spec", name)
		if slices.ContainsFunc(writers, func(w fieldmanager.Writer) bool { return w.Kind == fieldmanager.KindRollcall }) {
			fields, _ = fieldmanager.ReleaseField(fields, "spec", name)
		}
	}
	if reflect.DeepEqual(fields, object.ManagedFields) {
		return nil
	}
	patch := &budgetPatch{}
	patch.Metadata.ManagedFields = fields
	return patch
}
