package restart

import (
	"context"
	"errors"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// A rotation, handover or resync keeps the pod's revision. Under OnDelete, however, a template that is
// edited while the pod is replaced reaches the new pod without a trial.

// ErrStrayed ends a wait whose pod got such a template.
var ErrStrayed = errors.New("the new pod has an unintended revision")

// Strayed reports whether such a transition's pod got such a template, and may be rolled back.
func (g *Runner) Strayed(ordinal int, unit workload.Unit) bool {
	t := g.Pending(ordinal)
	// An interrupted rollback may have restored the template already. Under the owner's OnDelete, every pod has had it.
	// A StatefulSet that was stopped for a resync Job has no other revision to give.
	fromTemplate := !unit.Old || unit.Next == t.FromRevision || unit.Current == "" || t.Resync != nil && t.Resync.Home != ""
	keepsRevision := transition.Of(t).KeepsRevision() && t.FromRevision != ""
	changed := unit.Pod != nil && unit.Revision != t.FromRevision && fromTemplate
	mayRollBack := !t.NoRollback && rollout.Predates(g.s.Network, t.FromRevision, "") == nil
	return keepsRevision && changed && mayRollBack && !control.Disabled("stray-revision")
}

// RestoreRevision replaces a strayed pod, which does not sign, with a pod of the revision from
// before the transition. It does so once for each transition, which stays pending.
func (g *Runner) RestoreRevision(ctx context.Context, ordinal int) error {
	u, err := g.Pause(ctx)
	if err != nil {
		return err
	}
	unit := u.Each[ordinal]
	revision, err := g.reach(ctx, u, ordinal, g.Pending(ordinal).FromRevision)
	if err == nil && unit.Pod != nil {
		order := gate.Order{Ordinal: ordinal, Pod: unit.Pod, Revision: revision}
		err = g.Stop(ctx, gate.Request{Purpose: admission.Rollback, Orders: []gate.Order{order}, Units: u})
	}
	if err != nil {
		return err
	}
	g.s.Event(ctx, network.Warning, "RevisionRestored",
		remedy.New("%s was rolled back: its new pod got a pod template that was edited during the %s; deploy that template with: %s",
			g.s.Order.Name(ordinal), transition.Of(g.Pending(ordinal)).Noun, remedy.Roll()).String())
	return g.Edit(ctx, roster.Ordinals{ordinal}, func(t *v1alpha1.Transition) {
		t.ToRevision, t.NoRollback = revision, true
		if !transition.Of(t).ReplacesData { // only a resync has another way back
			t.JailHeight = 0
		}
		if unit.Pod != nil {
			t.Pod = string(unit.Pod.UID)
		}
	})
}

// refuseEarlyImage fails a restart whose pod got a template that was staged for a halt height meanwhile. That
// binary may sign now, and compute another app hash at the height.
func (g *Runner) refuseEarlyImage(ordinal int, unit workload.Unit) error {
	if t := g.Pending(ordinal); !transition.RevertibleTrial(t) {
		return nil
	}
	for _, entry := range rollout.FutureUpgrades(g.s.Network) {
		if entry.HaltHeight > 0 && entry.Image == workload.NodeContainer(unit.Pod).Image {
			return fault.New(fault.TimedOut, "the new pod of %s got image %s of upgrade %q before its height", g.s.Order.Title(ordinal), entry.Image, entry.Name)
		}
	}
	return nil
}
