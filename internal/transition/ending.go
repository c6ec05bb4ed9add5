package transition

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// This file decides how a restart ends after its proof. docs/concepts/architecture.md has its diagram.

// Result is what the proof of a restart, or of its rollback, has shown about a node.
type Result int

// The results.
const (
	// Interrupted means that the run could not finish the proof, for example because it has lost the lock.
	Interrupted Result = iota
	// Proven means that the new pod works.
	Proven
	// Inconclusive means that the node does not sign, although nothing shows that its pod is at fault. The chain may be halted.
	Inconclusive
	// CutOff is like Inconclusive, but the node has stayed without peers after every attempt to reconnect it.
	CutOff
	// JailedAndSyncing means that the validator was jailed before its restart, and that its node runs but has not synced.
	JailedAndSyncing
	// Unscheduled means that the pod had no chance to start in time, for a reason other than its template.
	Unscheduled
	// NotStarted means that the pod has failed before any of its containers started.
	NotStarted
	// Failed means that a container has started, and that the node does not work.
	Failed
)

// Outcome is what becomes of a transition.
type Outcome int

// The outcomes.
const (
	// Defer keeps the transition for a later run.
	Defer Outcome = iota
	// Complete removes the transition.
	Complete
	// Revert turns the transition into a rollback, or extends that rollback.
	Revert
	// Retry undoes the edits that the new pod got by accident, and replaces it again. It takes the place of Revert in a key change,
	// which cannot be undone.
	Retry
	// Stall keeps the transition until a user acts.
	Stall
)

// Evidence is what is known about a node after its proof.
type Evidence struct {
	Result Result
	// IsRevisionCleared is true if the new revision only changes a halt height, with which another validator signs. A rollback would
	// not help the node, and would make it miss the upgrade or stop without one.
	IsRevisionCleared bool
	// IsBelowAppliedUpgrade is true if the node has failed only because its data predates an upgrade that the chain has applied.
	IsBelowAppliedUpgrade bool
	// CanRunPreviousRevision is true if the node can return to the revision from before the restart.
	CanRunPreviousRevision bool
	// HasAccidentalRevision is true if the pod of a key change got a template that was edited meanwhile.
	HasAccidentalRevision bool
	// RestorableConfigMaps are the ConfigMaps whose edit the new pod has loaded, and that Rollcall can restore.
	RestorableConfigMaps []string
}

// Ending is how a restart ends.
type Ending struct {
	Outcome Outcome
	// RevertsRevision and RestoredConfigMaps are what the outcomes Revert and Retry undo.
	RevertsRevision    bool
	RestoredConfigMaps []string
	// BlamesRevision is true if the new revision counts as failed, so that no other node gets it.
	BlamesRevision bool
}

// EndingOf decides how a transition ends.
func EndingOf(t *v1alpha1.Transition, seen Evidence) Ending {
	switch seen.Result {
	case Proven:
		return Ending{Outcome: Complete}
	case Interrupted, Inconclusive:
		return Ending{Outcome: Defer}
	case CutOff, JailedAndSyncing:
		return Ending{Outcome: Stall}
	case Unscheduled, NotStarted, Failed:
	}
	// The edit may be shared with other nodes, and nothing speaks against it before a container has started with it.
	var failedEdits []string
	if seen.Result == Failed {
		failedEdits = seen.RestorableConfigMaps
	}
	if TraitsOf(t).ChangesKey {
		if t.NoRollback || !seen.HasAccidentalRevision && len(failedEdits) == 0 {
			return Ending{Outcome: Stall}
		}
		return Ending{Outcome: Retry, RevertsRevision: seen.HasAccidentalRevision, BlamesRevision: seen.HasAccidentalRevision, RestoredConfigMaps: failedEdits}
	}
	return endingOfFailedRestart(t, seen, failedEdits)
}

func endingOfFailedRestart(t *v1alpha1.Transition, seen Evidence, failedEdits []string) Ending {
	triedRevision := TestsNewRevision(t) && !seen.IsRevisionCleared
	// The revision of an unscheduled pod is not blamed. It is reverted only so that the pod works once it is scheduled.
	ending := Ending{Outcome: Stall, BlamesRevision: triedRevision && seen.Result != Unscheduled && !seen.IsBelowAppliedUpgrade}
	// A ConfigMap stays if its revision must stay, because the new revision may need the edit.
	if t.NoRollback || triedRevision && !seen.CanRunPreviousRevision {
		return ending
	}
	ending.RevertsRevision = triedRevision
	if TraitsOf(t).IsRestartOrRollback() {
		ending.RestoredConfigMaps = failedEdits
	}
	if ending.RevertsRevision || len(ending.RestoredConfigMaps) > 0 {
		ending.Outcome = Revert
	}
	return ending
}

// BeginRollback turns a restart into the rollback that an ending calls for. In a rollback, it adds the ending's ConfigMaps.
func BeginRollback(t *v1alpha1.Transition, ending Ending) {
	if TraitsOf(t).IsRollback {
		t.ConfigMaps = slices.Compact(slices.Sorted(slices.Values(slices.Concat(t.ConfigMaps, ending.RestoredConfigMaps))))
		return
	}
	if !ending.RevertsRevision {
		t.FromRevision = t.ToRevision
	}
	t.ConfigMaps = ending.RestoredConfigMaps
	ChangeKind(t, v1alpha1.TransitionRollback)
}
