package restart

import (
	"cmp"
	"context"
	"errors"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file undoes a revision that a pod got by accident. A resync (a replacement of the chain data) or a change of a
// validator's key replaces the pod, but must keep the pod's revision. During such an operation, the StatefulSet has the
// strategy OnDelete, which creates every new pod from the current pod template. If a user edits that template just
// before the pod is replaced, the new pod gets the untested edit. The intended revision is FromRevision of the
// validator's transition, the record of the unfinished operation in the ValidatorNetwork's status.

// ErrAccidentalRevision reports that a new pod got a template that was edited during the operation.
var ErrAccidentalRevision = errors.New("the new pod has an unintended revision")

// HasAccidentalRevision reports whether a node's pod got an edited template by accident, and a rollback is allowed.
func (r *Runner) HasAccidentalRevision(ordinal int, nodeState workload.NodeState) bool {
	record := r.PendingTransition(ordinal)
	// A different revision counts as an accidental edit in any of these cases:
	//   - the pod has the current template;
	//   - an interrupted rollback has already restored the template;
	//   - the user has chosen OnDelete (CurrentRevision is then empty), so every new pod gets the template;
	//   - the StatefulSet was scaled to zero for a resync Job, and so has no other revision.
	stoppedForJob := record.Resync != nil && record.Resync.Home != ""
	fromTemplate := !nodeState.IsOutdated || nodeState.NextPodRevision == record.FromRevision ||
		nodeState.CurrentRevision == "" || stoppedForJob
	keepsRevision := transition.TraitsOf(record).KeepsRevision() && record.FromRevision != ""
	changed := nodeState.Pod != nil && nodeState.PodRevision != record.FromRevision && fromTemplate
	mayRollBack := !record.NoRollback && rollout.UpgradeThatOutdates(r.session.Network, record.FromRevision, "") == nil
	return keepsRevision && changed && mayRollBack &&
		!guardswitch.DisabledByTest("stray-revision")
}

// RestoreRevision replaces a pod that got an accidental revision, and does not sign, with a pod of the previous revision.
func (r *Runner) RestoreRevision(ctx context.Context, ordinal int) error {
	return r.retry(ctx, ordinal, transition.Ending{Outcome: transition.Retry, RevertsRevision: true})
}

// retry undoes what an ending names, and replaces the pod. It sets NoRollback in the transition, so that this happens only once. The
// operation itself stays unfinished.
func (r *Runner) retry(ctx context.Context, ordinal int, ending transition.Ending) error {
	if nodes := (roster.Ordinals{ordinal}); len(ending.RestoredConfigMaps) > 0 {
		if err := r.EditTransitions(ctx, nodes, func(record *v1alpha1.Transition) { record.ConfigMaps = ending.RestoredConfigMaps }); err != nil {
			return err
		}
		if err := r.restoreConfigMaps(ctx, nodes); err != nil {
			return err
		}
	}
	nodeStates, err := r.PauseRollouts(ctx)
	if err != nil {
		return err
	}
	nodeState := nodeStates.ByOrdinal[ordinal]
	revision := cmp.Or(nodeState.PodRevision, r.PendingTransition(ordinal).ToRevision)
	if ending.RevertsRevision {
		revision, err = r.restoreTemplate(ctx, nodeStates, ordinal, r.PendingTransition(ordinal).FromRevision)
	}
	if err == nil && nodeState.Pod != nil {
		replacement := gate.PodDeletion{Ordinal: ordinal, Pod: nodeState.Pod, Revision: revision}
		err = r.Stop(ctx, gate.StopRequest{Purpose: precondition.Rollback, Deletions: []gate.PodDeletion{replacement}, NodeStates: nodeStates})
	}
	if err != nil {
		return err
	}
	if ending.RevertsRevision {
		r.session.RecordEvent(ctx, network.EventWarning, v1alpha1.EventRevisionRestored,
			remedy.New("%s was rolled back: its new pod got a pod template that was edited during the %s; deploy that template with: %s",
				r.session.Layout.Name(ordinal), transition.TraitsOf(r.PendingTransition(ordinal)).Noun, remedy.RollOutdated()).String())
	}
	return r.EditTransitions(ctx, roster.Ordinals{ordinal}, func(record *v1alpha1.Transition) {
		record.ToRevision, record.ConfigMaps, record.NoRollback = revision, nil, true
		// JailHeight is the height at which the validator would be jailed, and so the deadline for undoing the
		// operation. After the retry, a key change has nothing left to undo, and needs no deadline. A resync keeps its
		// deadline, because it can still restore the previous chain data.
		if !transition.TraitsOf(record).ReplacesData {
			record.JailHeight = 0
		}
		if nodeState.Pod != nil {
			record.Pod = string(nodeState.Pod.UID)
		}
	})
}

// checkNoEarlyUpgradeImage returns an error if a restarted pod got the image of an upgrade before that upgrade's halt
// height. The halt height is the block at which all nodes switch to the new binary. A pod that switches earlier is
// unsafe even if it signs: the new binary may work now, but compute a different app hash at the halt height.
func (r *Runner) checkNoEarlyUpgradeImage(ordinal int, nodeState workload.NodeState) error {
	if record := r.PendingTransition(ordinal); !transition.IsRestartWithRollback(record) {
		return nil
	}
	for _, entry := range rollout.FutureUpgrades(r.session.Network) {
		if entry.HaltHeight > 0 && entry.Image == workload.NodeContainer(nodeState.Pod).Image {
			return fault.New(fault.TimedOut, "the new pod of %s got image %s of upgrade %q before its height", r.session.Layout.DisplayName(ordinal),
				entry.Image, entry.Name)
		}
	}
	return nil
}
