// Package pdb makes node drains wait for consensus. It closes the validators' PodDisruptionBudgets, so that they allow
// no eviction, and opens them again by restoring their settings. A budget alone counts ready pods, and a pod is ready
// before its validator signs.
//
// Any later process restores a budget's original setting exactly, and does so immediately if the
// owner disables the guard. Budgets are open at the same time only if they were evaluated as
// safe together, even with concurrent processes; otherwise they take turns. The package cannot
// prevent a direct pod deletion, which ignores budgets.
package pdb

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"reflect"
	"slices"
	"time"

	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Annotations of a PodDisruptionBudget.
const (
	// SwitchAnnotation lets a user disable the guard for a budget, with the value "off".
	SwitchAnnotation = "rollcall.dev/guard"
	// HeldAnnotation exists while the guard keeps a budget closed. It stores the original setting, the reason and the
	// time.
	HeldAnnotation = "rollcall.dev/held"
)

// setting is the disruption limit of a budget. Kubernetes accepts at most one of the two fields.
type setting struct {
	MinAvailable   *intstr.IntOrString `json:"minAvailable,omitempty"`
	MaxUnavailable *intstr.IntOrString `json:"maxUnavailable,omitempty"`
}

func settingOf(b *policyv1.PodDisruptionBudget) setting {
	return setting{b.Spec.MinAvailable, b.Spec.MaxUnavailable}
}

// closed returns the setting that allows no eviction. It uses the same field as s. Otherwise a manifest that is applied
// meanwhile would set both fields, which the API server rejects.
func (s setting) closed() setting {
	if s.MinAvailable != nil {
		return setting{MinAvailable: ptr.To(intstr.FromString("100%"))}
	}
	return setting{MaxUnavailable: ptr.To(intstr.FromInt32(0))}
}

func (s setting) equals(other setting) bool { return reflect.DeepEqual(s, other) }

// hold is the content of HeldAnnotation.
type hold struct {
	setting           // the original setting
	Why     string    `json:"why"`
	Since   time.Time `json:"since"`
	// Queued is when the budget began to wait only for its turn.
	Queued time.Time `json:"queued,omitzero"`
	// Claim identifies the call of Open that is about to open the budget. Any other write removes it.
	Claim string `json:"claim,omitempty"`
}

func (h *hold) encode() string {
	b, _ := json.Marshal(h) // a hold always encodes
	return string(b)
}

// Guard closes and opens a set of PodDisruptionBudgets.
type Guard struct {
	Clients *kube.Clients
	Budgets []string // names
	Log     *slog.Logger
	Now     func() time.Time
	// Clusters may each have any of the budgets. If it is empty, all are in the cluster of Clients.
	Clusters []Cluster

	cluster, home string // the cluster that Clients reach, and the cluster of this process; see Guard.in
}

// Close closes every budget, and records why. It returns the time at which the earliest of them was closed, and all
// errors joined.
func (g Guard) Close(ctx context.Context, why string) (since time.Time, err error) {
	all, errs := g.visit(func(g Guard, name string) (*budget, error) { return g.write(ctx, name, nil, g.closing(why)) })
	r := outcome{errs: errs}
	for _, b := range all {
		r.add(b, nil)
	}
	return r.since, errors.Join(r.errs...)
}

// budget is a PodDisruptionBudget as it was read.
type budget struct {
	*policyv1.PodDisruptionBudget
	hold     *hold // nil while the budget is open
	original Budget
}

func (b *budget) switchedOff() bool { return b.Annotations[SwitchAnnotation] == "off" }

// outcome collects the results of writes.
type outcome struct {
	since    time.Time // of the budget that has been closed longest
	evicting bool      // the API server has granted an eviction whose pod may still look healthy
	errs     []error
}

func (o *outcome) add(b *budget, err error) {
	if err != nil {
		o.errs = append(o.errs, err)
		return
	}
	o.evicting = o.evicting || len(b.Status.DisruptedPods) > 0
	if b.hold != nil && (o.since.IsZero() || b.hold.Since.Before(o.since)) {
		o.since = b.hold.Since
	}
}

func (g Guard) read(ctx context.Context, name string) (*budget, error) {
	b, err := g.Clients.Kube.PolicyV1().PodDisruptionBudgets(g.Clients.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, g.explain(err, "get", name)
	}
	covers, err := metav1.LabelSelectorAsSelector(b.Spec.Selector)
	if err != nil {
		return nil, fault.New(fault.Config, "read the selector of PodDisruptionBudget %s", name).Wrap(err)
	}
	h, err := readHold(b)
	if err != nil {
		return nil, err
	}
	s := originalSetting(b, h)
	return &budget{
		b, h,
		Budget{
			Name: name, Cluster: g.cluster, Covers: covers, MinAvailable: s.MinAvailable,
			MaxUnavailable: s.MaxUnavailable, Pods: int(b.Status.ExpectedPods),
		},
	}, nil
}

// closing returns a decide function for write that closes a budget with a reason.
func (g Guard) closing(why string) func(*budget) *hold {
	return func(b *budget) *hold { return nextHold(b.PodDisruptionBudget, b.hold, why, g.Now()) }
}

// maxWriteAttempts bounds the retries after conflicts with the disruption controller, which also writes the budget.
const maxWriteAttempts = 10

// write updates a budget by compare-and-swap, and returns its new state. decide returns the hold that the budget should
// have, or nil to open it. b is the state to start from; if it is nil, write reads the budget.
func (g Guard) write(ctx context.Context, name string, b *budget, decide func(*budget) *hold) (_ *budget, err error) {
	for range maxWriteAttempts {
		if b == nil {
			if b, err = g.read(ctx, name); err != nil {
				return nil, err
			}
		}
		desired := decide(b)
		patch := patchFor(b.PodDisruptionBudget, b.hold, desired)
		if patch == nil {
			return b, nil
		}
		patch["metadata"]["resourceVersion"], patch["metadata"]["uid"] = b.ResourceVersion, b.UID
		raw, err := json.Marshal(patch)
		if err != nil {
			return nil, err
		}
		_, err = g.Clients.Kube.PolicyV1().PodDisruptionBudgets(g.Clients.Namespace).
			Patch(ctx, name, types.MergePatchType, raw, metav1.PatchOptions{FieldManager: fieldmanager.Rollcall})
		if err != nil && !apierrors.IsConflict(err) {
			return nil, g.explain(err, "patch", name)
		}
		if err == nil {
			g.logChange(name, b.hold, desired)
		}
		b = nil
	}
	return nil, fault.New(fault.Transient, "patch PodDisruptionBudget %s: too many conflicting updates", name)
}

func (g Guard) logChange(name string, before, now *hold) {
	switch {
	case now != nil && now.Claim != "":
	case cmp.Or(now, before) != nil && !cmp.Or(now, before).Queued.IsZero():
		g.Log.Debug("alternating between disruption budgets", "budget", name, "open", now == nil) // several times a minute
	case now != nil:
		g.Log.Info("node drains are blocked", "budget", name, "why", now.Why)
	case before != nil:
		g.Log.Info("node drains are allowed again", "budget", name, "waited", g.Now().Sub(before.Since).Round(time.Second).String())
	}
}

// readHold parses a budget's HeldAnnotation. It returns nil if there is none.
func readHold(b *policyv1.PodDisruptionBudget) (*hold, error) {
	text, ok := b.Annotations[HeldAnnotation]
	if !ok {
		return nil, nil
	}
	h := &hold{}
	if err := json.Unmarshal([]byte(text), h); err != nil {
		return nil, fault.New(fault.Config, "read annotation %s of PodDisruptionBudget %s", HeldAnnotation, b.Name).Wrap(err).
			Hint("set minAvailable or maxUnavailable to the intended value, then remove the annotation")
	}
	return h, nil
}

// originalSetting returns the setting that a budget's owner has chosen. If a closed budget no longer has the closed
// setting, the owner has edited it since, and that edit counts.
func originalSetting(b *policyv1.PodDisruptionBudget, before *hold) setting {
	current := settingOf(b)
	if before != nil && current.equals(before.closed()) {
		return before.setting
	}
	return current
}

// nextHold returns the hold that closes a budget, or nil if the budget should have its original setting. A budget whose
// original setting allows no eviction needs no hold.
func nextHold(b *policyv1.PodDisruptionBudget, before *hold, why string, now time.Time) *hold {
	s := originalSetting(b, before)
	if why == "" || b.Annotations[SwitchAnnotation] == "off" || s.equals(s.closed()) {
		return nil
	}
	h := &hold{setting: s, Why: why, Since: now.UTC().Truncate(time.Second)}
	if before != nil {
		h.Since = before.Since
	}
	if why == whyTurn {
		h.Queued = now.UTC().Truncate(time.Second)
		if before != nil && !before.Queued.IsZero() {
			h.Queued = before.Queued
		}
	}
	return h
}

// patchFor returns the merge patch that takes a budget from the hold before to the hold now, or nil if nothing changes.
func patchFor(b *policyv1.PodDisruptionBudget, before, now *hold) map[string]map[string]any {
	current, to := settingOf(b), originalSetting(b, before)
	if now != nil {
		to = now.closed()
	}
	if !current.equals(to) || !reflect.DeepEqual(before, now) {
		var note any
		if now != nil {
			note = now.encode()
		}
		return map[string]map[string]any{
			"metadata": {"annotations": map[string]any{HeldAnnotation: note}},
			"spec":     {"minAvailable": to.MinAvailable, "maxUnavailable": to.MaxUnavailable},
		}
	}
	if now != nil {
		return nil
	}
	return disown(b)
}

// disown returns a patch that removes Rollcall as a field manager of the setting. Otherwise a server-side apply of
// another value would fail with a conflict.
func disown(b *policyv1.PodDisruptionBudget) map[string]map[string]any {
	fields := b.ManagedFields
	for _, name := range []string{"minAvailable", "maxUnavailable"} {
		writers := fieldmanager.Writers(fields, "spec", name)
		if slices.ContainsFunc(writers, func(w fieldmanager.Writer) bool { return w.Kind == fieldmanager.Run }) {
			fields, _ = fieldmanager.Without(fields, "spec", name)
		}
	}
	if reflect.DeepEqual(fields, b.ManagedFields) {
		return nil
	}
	return map[string]map[string]any{"metadata": {"managedFields": fields}}
}

// errMissing is in the error of a budget that does not exist.
var errMissing = errors.New("does not exist")

// explain adds a hint to an error of the API server.
func (g Guard) explain(err error, verb, name string) error {
	switch {
	case g.cluster != "" && g.cluster != g.home && (apierrors.IsForbidden(err) || apierrors.IsUnauthorized(err)):
		return fault.New(fault.Config, "%s PodDisruptionBudget %s/%s: %w", verb, g.Clients.Namespace, name, err).
			Hint("renew the member's credentials and permissions: %s, then %s", remedy.AddCluster(g.cluster), remedy.ApplyRBAC())
	case apierrors.IsNotFound(err):
		return fault.New(fault.Config, "PodDisruptionBudget %s/%s %w", g.Clients.Namespace, name, errMissing).
			Hint("set ROLLCALL_GUARD to the validators' PodDisruptionBudgets (%s), or create one", remedy.Kubectl("get pdb"))
	case apierrors.IsForbidden(err) && kube.Refusal(err.Error()).Empty():
		return fault.New(fault.Config, "%s PodDisruptionBudget %s/%s: %w", verb, g.Clients.Namespace, name, err).
			Hint("add the budget to the Role rollcall-guard (manifests/components/drain-guard)")
	}
	return kube.Explain(err, verb, "poddisruptionbudgets.policy", g.Clients.Namespace, name)
}
