// Package pdb closes and opens the validators' PodDisruptionBudgets so that node drains wait for
// consensus. A budget alone counts ready pods, and a pod is ready before its validator signs.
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
	// SwitchAnnotation is its owner's: "off" ends the guard.
	SwitchAnnotation = "rollcall.dev/guard"
	// HeldAnnotation is there while the budget lets nobody go. It keeps the setting that the
	// budget had, with why and since when.
	HeldAnnotation = "rollcall.dev/held"
)

// setting is how many pods a budget lets go. Kubernetes takes one of the two, or none.
type setting struct {
	MinAvailable   *intstr.IntOrString `json:"minAvailable,omitempty"`
	MaxUnavailable *intstr.IntOrString `json:"maxUnavailable,omitempty"`
}

func settingOf(b *policyv1.PodDisruptionBudget) setting {
	return setting{b.Spec.MinAvailable, b.Spec.MaxUnavailable}
}

// closed is the setting that lets nobody go. It is written in the same field, so that a
// manifest that is applied meanwhile doesn't set both, which is refused.
func (s setting) closed() setting {
	if s.MinAvailable != nil {
		return setting{MinAvailable: ptr.To(intstr.FromString("100%"))}
	}
	return setting{MaxUnavailable: ptr.To(intstr.FromInt32(0))}
}

func (s setting) is(other setting) bool { return reflect.DeepEqual(s, other) }

// hold is the content of HeldAnnotation.
type hold struct {
	setting           // before
	Why     string    `json:"why"`
	Since   time.Time `json:"since"`
	// Queued is when the budget began to wait only for its turn.
	Queued time.Time `json:"queued,omitzero"`
	// Claim identifies the call of Open that is about to open the budget. Any other write removes it.
	Claim string `json:"claim,omitempty"`
}

func (h *hold) text() string {
	b, _ := json.Marshal(h) // it has nothing that JSON can't say
	return string(b)
}

// Guard of the pods that some budgets cover.
type Guard struct {
	Clients *kube.Clients
	Budgets []string // names
	Log     *slog.Logger
	Now     func() time.Time
	// Clusters may each have any of the budgets. If it is empty, all are in the cluster of Clients.
	Clusters []Cluster

	cluster, home string // of Clients and of the process; see in
}

// Close closes every budget for a reason. It returns since when the first of them is closed. All
// problems are in one error.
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
	hold  *hold // nil while it has its owner's setting
	owned Budget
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
	h, err := held(b)
	if err != nil {
		return nil, err
	}
	s := own(b, h)
	return &budget{b, h, Budget{Name: name, Cluster: g.cluster, Covers: covers, MinAvailable: s.MinAvailable, MaxUnavailable: s.MaxUnavailable, Pods: int(b.Status.ExpectedPods)}}, nil
}

// closing is the decision of write that closes a budget for a reason.
func (g Guard) closing(why string) func(*budget) *hold {
	return func(b *budget) *hold { return next(b.PodDisruptionBudget, b.hold, why, g.Now()) }
}

// tries bounds how often a budget is written: its controller writes it, too.
const tries = 10

// write gives a budget the hold that decide returns for its present state, by compare-and-swap,
// and returns the budget afterwards. b is the state to start from; nil reads it.
func (g Guard) write(ctx context.Context, name string, b *budget, decide func(*budget) *hold) (_ *budget, err error) {
	for range tries {
		if b == nil {
			if b, err = g.read(ctx, name); err != nil {
				return nil, err
			}
		}
		now := decide(b)
		patch := change(b.PodDisruptionBudget, b.hold, now)
		if patch == nil {
			return b, nil
		}
		patch["metadata"]["resourceVersion"], patch["metadata"]["uid"] = b.ResourceVersion, b.UID
		raw, err := json.Marshal(patch)
		if err != nil {
			return nil, err
		}
		_, err = g.Clients.Kube.PolicyV1().PodDisruptionBudgets(g.Clients.Namespace).Patch(ctx, name, types.MergePatchType, raw, metav1.PatchOptions{FieldManager: fieldmanager.Rollcall})
		if err != nil && !apierrors.IsConflict(err) {
			return nil, g.explain(err, "patch", name)
		}
		if err == nil {
			g.tell(name, b.hold, now)
		}
		b = nil
	}
	return nil, fault.New(fault.Transient, "patch PodDisruptionBudget %s: too many conflicting updates", name)
}

func (g Guard) tell(name string, before, now *hold) {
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

// held reads what a budget notes while it lets nobody go; nil when it notes nothing.
func held(b *policyv1.PodDisruptionBudget) (*hold, error) {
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

// own is the setting that a budget's owner gave it. What isn't closed any more was changed by
// somebody since.
func own(b *policyv1.PodDisruptionBudget, before *hold) setting {
	is := settingOf(b)
	if before != nil && is.is(before.closed()) {
		return before.setting
	}
	return is
}

// next is what a budget is to note; nil when it is to have its owner's setting. One that lets
// nobody go by itself needs no guard.
func next(b *policyv1.PodDisruptionBudget, before *hold, why string, now time.Time) *hold {
	s := own(b, before)
	if why == "" || b.Annotations[SwitchAnnotation] == "off" || s.is(s.closed()) {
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

// change is the patch that brings a budget there; nil when there is nothing to do.
func change(b *policyv1.PodDisruptionBudget, before, now *hold) map[string]map[string]any {
	is, to := settingOf(b), own(b, before)
	if now != nil {
		to = now.closed()
	}
	if !is.is(to) || !reflect.DeepEqual(before, now) {
		var note any
		if now != nil {
			note = now.text()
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

// disown takes Rollcall's name off the setting: whoever applies a manifest with another one,
// without force, would meet a conflict.
func disown(b *policyv1.PodDisruptionBudget) map[string]map[string]any {
	fields := b.ManagedFields
	for _, name := range []string{"minAvailable", "maxUnavailable"} {
		if slices.ContainsFunc(fieldmanager.Writers(fields, "spec", name), func(w fieldmanager.Writer) bool { return w.Kind == fieldmanager.Run }) {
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

// explain says what to do about an error of the API server.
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
