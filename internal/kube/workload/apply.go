package workload

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file has the only writer of a StatefulSet's pod template and update strategy.

// SetPlan is a change of one StatefulSet or Deployment. Applying it restarts no pod.
type SetPlan struct {
	// Node is the ordinal of any chain node that the workload runs.
	Node int
	// Base is an earlier revision whose pod template replaces the current one, before the other changes.
	Base string
	// Image replaces the node's image in every container that has it.
	Image string
	// HaltHeight is the node's halt height; 0 removes it, and nil keeps it.
	HaltHeight *int64
	// HaltVariable is the chain binary's own variable for a positive HaltHeight; empty for rollcall-node.
	HaltVariable string
	// Volume is merged into the volume with its name. It cannot be combined with Base.
	Volume   *corev1.Volume
	Strategy Strategy
}

// Strategy decides which revision a pod gets if it is deleted or evicted. No value changes an OnDelete strategy that
// the StatefulSet's owner has chosen.
type Strategy int

const (
	// Keep leaves the update strategy unchanged, unless the change of the template would restart pods.
	Keep Strategy = iota
	// Pause sets a partition, so that a recreated pod gets status.currentRevision. An earlier Pin stays in effect until
	// every pod has the pinned template.
	Pause
	// Pin sets OnDelete, so that a recreated pod gets the latest template. In a Deployment, it affects only a pod that
	// is already gone.
	Pin
)

// Apply implements Workloads.
func (w sets) Apply(ctx context.Context, plans []SetPlan, c Change) (map[int]string, error) {
	first := map[roster.Workload]SetPlan{}
	for _, p := range slices.Backward(plans) {
		if w.order.Editable(p.Node) {
			first[w.order.Workload(p.Node)] = p
		}
	}
	var mutex sync.Mutex
	templates := map[int]string{}
	owners := slices.SortedFunc(maps.Keys(first), roster.Workload.Compare)
	errs := concurrent.Map(owners, concurrentSets, func(owner roster.Workload) error {
		p := first[owner]
		revision, err := w.applyTo(ctx, owner.Kind, p, c)
		if err == nil {
			mutex.Lock()
			defer mutex.Unlock()
			templates[p.Node] = revision
		}
		return err
	})
	return templates, errors.Join(errs...)
}

func (w sets) applyTo(ctx context.Context, kind roster.Kind, p SetPlan, c Change) (revision string, _ error) {
	if kind == roster.Deployment {
		return w.deployment(p.Node).apply(ctx, p, c)
	}
	s, err := w.of(p.Node).apply(ctx, p, c)
	if err != nil {
		return "", err
	}
	return s.Status.UpdateRevision, nil
}

func (w *statefulSet) apply(ctx context.Context, p SetPlan, c Change) (*appsv1.StatefulSet, error) {
	base, err := w.baseTemplate(ctx, p)
	if err == nil && p.Strategy == Pause { // only the status shows whether a pin may end
		_, err = w.awaitObserved(ctx)
	}
	if err != nil {
		return nil, err
	}
	restores := p.Base != "" && p.Image == "" && p.HaltHeight == nil
	var generation int64 // of the restored template
	var unpinned bool
	s, err := w.write(ctx, c, func(s *appsv1.StatefulSet) (e setWrite) {
		e.template = base
		if base == nil || observed(s) && s.Status.UpdateRevision == p.Base {
			e.template = templatePatch(s, p)
		}
		generation = s.Generation
		if e.template != nil {
			generation++
		}
		e.strategy, unpinned = overrideFor(s, p.Strategy)
		e.restores = restores
		return e
	})
	switch {
	case err != nil:
		return nil, err
	// The restored template may get a new revision name, but another writer's later edit must not be mistaken for it.
	case restores && s.Status.UpdateRevision != p.Base && s.Generation > generation:
		return nil, fault.New(fault.Transient, "another writer has replaced the restored pod template of StatefulSet %s", w.name).
			Hint("suspend the tool that manages that StatefulSet, or %s in its manifest; then %s", remedy.FixTemplate.As("revert the template"), remedy.CommandAgain)
	case unpinned && s.Status.CurrentRevision != s.Status.UpdateRevision: // a pod has stopped in between
		return w.apply(ctx, SetPlan{Strategy: Pin}, c)
	}
	return s, nil
}

// overrideFor converts a Strategy to the value of setWrite.strategy. unpins is true if that ends a Pin.
func overrideFor(s *appsv1.StatefulSet, strategy Strategy) (_ *Override, unpins bool) {
	switch pinned := override(s) == OverridePinned && !rolledOutSincePin(s); {
	case strategy == Pin && !control.Disabled("pin-revision"):
		return new(OverridePinned), false
	case strategy == Keep, pinned && !rolledOut(s):
		return nil, false
	default:
		return new(Override("")), pinned
	}
}

// setWrite is one write of a StatefulSet. The zero value writes nothing.
type setWrite struct {
	template map[string]any // a strategic merge patch
	strategy *Override      // nil keeps the strategy, "" sets the partition, and any other value sets OnDelete
	restores bool           // the template is that of an earlier revision
}

// withGitOpsHold adds HoldAnnotation to a write that pins a template, so that a GitOps tool does not replace that
// template.
func (e setWrite) withGitOpsHold(s *appsv1.StatefulSet, annotations map[string]string) map[string]string {
	switch {
	case e.strategy == nil || *e.strategy != OverridePinned:
		return annotations
	case e.template == nil:
		return withHold(annotations, s, gitOpsOf(s).SetAside())
	case e.restores:
		return withHold(annotations, s, s.Status.UpdateRevision)
	}
	return withHold(annotations, s, "")
}

// write changes the template, the strategy and their annotations in one patch that carries the fencing token. Between
// two patches, a pod could be recreated, or a GitOps tool could apply its template again. write waits until the
// controller has observed the change, and then removes Rollcall as the manager of the written fields.
func (w *statefulSet) write(ctx context.Context, c Change, to func(*appsv1.StatefulSet) setWrite) (*appsv1.StatefulSet, error) {
	var e setWrite
	_, err := w.change(ctx, "update", c, func(s *appsv1.StatefulSet) (spec map[string]any, annotations map[string]string) {
		e = to(s)
		if e.strategy == nil && e.template != nil && !paused(s) { // a manifest was applied since the last pause
			e.strategy = new(Override(""))
		}
		if e.strategy != nil {
			spec, annotations = strategyFor(s, *e.strategy, e.template != nil)
		}
		if e.template != nil {
			both := map[string]any{"template": e.template}
			maps.Copy(both, spec)
			spec = both
		}
		return spec, e.withGitOpsHold(s, annotations)
	})
	if err != nil {
		return nil, err
	}
	s, err := w.awaitObserved(ctx)
	if err != nil {
		return nil, err
	}
	return s, w.disown(ctx, s, e.restores, c)
}
