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

// A key rotation, handover or resync must keep the pod's revision. With the strategy OnDelete, however, a template
// that is edited while the pod is replaced reaches the new pod unverified. Such a pod has "strayed".

// ErrStrayed reports that a new pod got a template that was edited during the operation.
var ErrStrayed = errors.New("the new pod has an unintended revision")

// Strayed reports whether a node's pod got an edited template by accident, and may be rolled back.
func (g *Runner) Strayed(ordinal int, unit workload.Unit) bool {
	t := g.Pending(ordinal)
	// The pod's revision counts as coming from an edit in four cases. The pod has the current template. An interrupted
	// rollback has already restored the template. The StatefulSet's owner uses OnDelete, so every new pod gets the
	// template. Or the StatefulSet was scaled to zero for a resync Job, and so has no other revision.
	stoppedForJob := t.Resync != nil && t.Resync.Home != ""
	fromTemplate := !unit.Old || unit.Next == t.FromRevision ||
		unit.Current == "" || stoppedForJob
	keepsRevision := transition.Of(t).KeepsRevision() && t.FromRevision != ""
	changed := unit.Pod != nil && unit.Revision != t.FromRevision && fromTemplate
	mayRollBack := !t.NoRollback && rollout.Predates(g.s.Network, t.FromRevision, "") == nil
	return keepsRevision && changed && mayRollBack &&
		!control.Disabled("stray-revision")
}

// RestoreRevision replaces a strayed pod, which does not sign, with a pod of the previous revision. It does so only
// once for each operation, and the operation stays pending.
func (g *Runner) RestoreRevision(ctx context.Context, ordinal int) error {
	u, err := g.Pause(ctx)
	if err != nil {
		return err
	}
	unit := u.Each[ordinal]
	revision, err := g.restoreTemplate(ctx, u, ordinal, g.Pending(ordinal).FromRevision)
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
		if !transition.Of(t).ReplacesData { // only a resync can still be undone, by restoring the previous data
			t.JailHeight = 0
		}
		if unit.Pod != nil {
			t.Pod = string(unit.Pod.UID)
		}
	})
}

// refuseEarlyImage fails a restart whose pod got the image of an upgrade before that upgrade's halt height. The new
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
