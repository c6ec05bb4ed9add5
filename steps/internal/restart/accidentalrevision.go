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

// This file undoes a revision that a pod got by accident. A resync or a change of a validator's key replaces the pod,
// but must keep its revision. The StatefulSet has the strategy OnDelete meanwhile, so if a user edits the template at
// that moment, the new pod gets the untested edit. The operation's record in the ValidatorNetwork's status (its
// "transition") has the intended revision.

// ErrAccidentalRevision reports that a new pod got a template that was edited during the operation.
var ErrAccidentalRevision = errors.New("the new pod has an unintended revision")

// HasAccidentalRevision reports whether a node's pod got an edited template by accident, and may be rolled back.
func (r *Runner) HasAccidentalRevision(ordinal int, unit workload.NodeState) bool {
	record := r.PendingTransition(ordinal)
	// A different revision counts as an accidental edit in any of these cases:
	//   - the pod has the current template;
	//   - an interrupted rollback has already restored the template;
	//   - the StatefulSet's owner uses OnDelete, so every new pod gets the template;
	//   - the StatefulSet was scaled to zero for a resync Job, and so has no other revision.
	stoppedForJob := record.Resync != nil && record.Resync.Home != ""
	fromTemplate := !unit.IsOutdated || unit.NextPodRevision == record.FromRevision ||
		unit.CurrentRevision == "" || stoppedForJob
	keepsRevision := transition.TraitsOf(record).KeepsRevision() && record.FromRevision != ""
	changed := unit.Pod != nil && unit.PodRevision != record.FromRevision && fromTemplate
	mayRollBack := !record.NoRollback && rollout.UpgradeThatOutdates(r.session.Network, record.FromRevision, "") == nil
	return keepsRevision && changed && mayRollBack &&
		!control.Disabled("stray-revision")
}

// RestoreRevision replaces a pod that got an accidental revision, and does not sign, with a pod of the previous
// revision. It does so only once for each operation. The operation itself stays unfinished.
func (r *Runner) RestoreRevision(ctx context.Context, ordinal int) error {
	units, err := r.PauseRollouts(ctx)
	if err != nil {
		return err
	}
	unit := units.ByOrdinal[ordinal]
	revision, err := r.restoreTemplate(ctx, units, ordinal, r.PendingTransition(ordinal).FromRevision)
	if err == nil && unit.Pod != nil {
		replacement := gate.PodDeletion{Ordinal: ordinal, Pod: unit.Pod, Revision: revision}
		err = r.Stop(ctx, gate.StopRequest{Purpose: admission.Rollback, Deletions: []gate.PodDeletion{replacement}, NodeStates: units})
	}
	if err != nil {
		return err
	}
	r.session.RecordEvent(ctx, network.EventWarning, "RevisionRestored",
		remedy.New("%s was rolled back: its new pod got a pod template that was edited during the %s; deploy that template with: %s",
			r.session.Layout.Name(ordinal), transition.TraitsOf(r.PendingTransition(ordinal)).Noun, remedy.Roll()).String())
	return r.EditTransitions(ctx, roster.Ordinals{ordinal}, func(record *v1alpha1.Transition) {
		record.ToRevision, record.NoRollback = revision, true
		if !transition.TraitsOf(record).ReplacesData { // only a resync can still be undone, by restoring the previous data
			record.JailHeight = 0
		}
		if unit.Pod != nil {
			record.Pod = string(unit.Pod.UID)
		}
	})
}

// checkNoEarlyUpgradeImage returns an error if a restarted pod got the image of an upgrade before that upgrade's halt
// height. Signatures do not make such a pod safe: the new binary may sign now, and compute a different app hash at the
// height.
func (r *Runner) checkNoEarlyUpgradeImage(ordinal int, unit workload.NodeState) error {
	if record := r.PendingTransition(ordinal); !transition.IsRestartWithRollback(record) {
		return nil
	}
	for _, entry := range rollout.FutureUpgrades(r.session.Network) {
		if entry.HaltHeight > 0 && entry.Image == workload.NodeContainer(unit.Pod).Image {
			return fault.New(fault.TimedOut, "the new pod of %s got image %s of upgrade %q before its height", r.session.Layout.DisplayName(ordinal),
				entry.Image, entry.Name)
		}
	}
	return nil
}
