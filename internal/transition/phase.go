package transition

import "github.com/rollcall-dev/rollcall/api/v1alpha1"

// This file is the state machine of a pod replacement. docs/concepts/architecture.md has its diagram.

// Phase is how far a transition has come. It is derived and not stored, because an eviction advances it without a run.
type Phase int

// The phases. A transition passes some of them, in this order.
const (
	// Recorded means that the pod to replace still runs.
	Recorded Phase = iota
	// Stopped means that the pod to replace is gone, or that there was none.
	Stopped
	// KeyFree means that the node may get its key: the chain has registered the key, or the previous signer has stopped.
	KeyFree
	// Proving means that the node has its revision, key and data, and must show that it works.
	Proving
	// Ended means that the run has nothing more to do. The transition is complete, canceled, stalled or left to a later run.
	Ended
)

// Action is what a run does to advance a transition.
type Action int

// The actions. If the nodes of a batch need different actions, the earliest is done first.
const (
	// Leave keeps the transition for another operation.
	Leave Action = iota
	// Cancel removes a transition that has had no effect.
	Cancel
	// AskUser stalls the transition until the user repeats the command.
	AskUser
	// RegisterKey gives the chain the new key of a rotation.
	RegisterKey
	// Stop deletes the pod, after the safety checks.
	Stop
	// ReleaseKey stops the previous signer, and waits until the key has stopped voting.
	ReleaseKey
	// TransferKey waits until the new signer or cluster has the key.
	TransferKey
	// ReplaceData installs new chain data, or returns to the previous data.
	ReplaceData
	// RollBack restores the previous revision, and proves it.
	RollBack
	// Prove waits for the new pod's signatures. EndingOf decides what follows.
	Prove
)

// Observation is what the state machine needs to know besides the transition.
type Observation struct {
	// Resumed is true if an earlier run has recorded the transition. Its safety checks are then out of date, and no user is waiting.
	Resumed bool
	// OldPodRuns is true if the pod to replace exists, and is not terminating.
	OldPodRuns bool
	// PodReady is true if the node's pod is ready.
	PodReady bool
	// ScaledToZero is true if the node's workload creates no pod for it.
	ScaledToZero bool
	// LacksUpgrade is true if the node's pod has the binary from before a chain upgrade.
	LacksUpgrade bool
}

// PhaseOf returns the phase in which a run takes up a transition. A run begins its own transition as Recorded, because every action
// skips what an earlier attempt has done.
func PhaseOf(t *v1alpha1.Transition, seen Observation) Phase {
	stopped := !seen.OldPodRuns
	switch t.Kind {
	case v1alpha1.TransitionUpgrade:
		stopped = stopped && !seen.LacksUpgrade
	case v1alpha1.TransitionRecover: // ToRevision is recorded once the pod templates are written
		stopped = stopped && !seen.ScaledToZero && t.ToRevision != ""
	case v1alpha1.TransitionResync: // the later stages stop the new pod too, so the pod to replace can exist again
		stopped = stopped || seen.ScaledToZero || t.Resync.Replaced || t.Resync.Conclusion != ""
	case v1alpha1.TransitionRestart, v1alpha1.TransitionRollback, v1alpha1.TransitionRotate, v1alpha1.TransitionHandover:
	}
	if stopped && seen.Resumed {
		return Stopped
	}
	return Recorded
}

// Next returns the action for a transition in a phase before Ended, and the phase to which that action leads.
func Next(t *v1alpha1.Transition, phase Phase, seen Observation) (Action, Phase) {
	// A working pod is never stopped on the strength of an earlier run's checks.
	unchecked := phase == Recorded && seen.Resumed
	switch {
	case t.Kind == v1alpha1.TransitionRollback:
		return RollBack, Ended
	case phase == Proving:
		return Prove, Ended
	case t.Kind == v1alpha1.TransitionHandover:
		return nextOfHandover(t, phase, unchecked)
	case t.Kind == v1alpha1.TransitionRotate && phase == KeyFree:
		return Stop, Proving
	case t.Kind == v1alpha1.TransitionRotate: // the transaction may have been sent, so only the chain shows whether to cancel
		return RegisterKey, KeyFree
	case t.Kind == v1alpha1.TransitionResync && unchecked && seen.PodReady:
		return Cancel, Ended
	case t.Kind == v1alpha1.TransitionResync:
		return ReplaceData, Proving
	case phase != Recorded:
		return Prove, Ended
	case !unchecked, t.Kind == v1alpha1.TransitionRecover: // a recovery proves the halt again
		return Stop, Proving
	case t.Kind == v1alpha1.TransitionRestart:
		return Cancel, Ended
	}
	return Leave, Ended // only the operation upgrade replaces a halted node's pod
}

func nextOfHandover(t *v1alpha1.Transition, phase Phase, unchecked bool) (Action, Phase) {
	movesToCluster, arrives := t.ToCluster != "", t.ToCluster == "" && t.Side == "in"
	switch {
	case phase == KeyFree, movesToCluster && !t.AwaitsRelease():
		return TransferKey, Proving
	case unchecked && arrives: // the double-sign check is out of date, and the key has left its source
		return AskUser, Ended
	case unchecked:
		return Cancel, Ended
	case arrives && phase == Recorded:
		return Stop, KeyFree
	case t.AwaitsRelease():
		return ReleaseKey, KeyFree
	}
	return TransferKey, Proving
}
