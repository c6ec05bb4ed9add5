package plan

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// A transition is recorded in the network's status from its start until its result is verified. It is stalled if it
// cannot continue without a user. This file decides what can be done about a recorded transition.

// FinishCommand returns the command that finishes the named node's transition. The roll command is returned without the
// name, so that it also continues with the other nodes.
func FinishCommand(kind v1alpha1.TransitionKind, name string) remedy.Command {
	if op := transition.TraitsOfKind(kind).FinishingOperation; op != operation.Roll {
		return remedy.On(op, name)
	}
	return remedy.Roll()
}

// IsTransitionObsolete reports whether a transition is the stalled restart or key change of a validator that a user has
// removed since. A shared StatefulSet keeps its pod, but nothing depends on that pod.
func IsTransitionObsolete(observed *census.Census, ordinal int, pending *v1alpha1.Transition) bool {
	validator, layout := observed.Get(ordinal), observed.NodeStates.Layout
	// Only two kinds of transition can be obsolete:
	//   - A transition that needs nothing but a working pod.
	//   - A handover (the move of a key to another signer) within one cluster, whose previous signer has stopped.
	//     MinSigningHeight, the height from which the new signer may sign, is set only after that stop.
	//
	// Any other transition has work left even for a removed validator: a key must still stop signing, or a request to
	// the node must be withdrawn.
	previousSignerStopped := pending.Kind == v1alpha1.TransitionHandover && pending.ToCluster == "" && pending.MinSigningHeight > 0
	unstaked := validator != nil && validator.SetEntry == nil && !validator.IsStaked()
	removed := unstaked && slices.Contains(layout.ListedRetiredNames(), layout.Name(layout.ValidatorOf(ordinal)))
	return (transition.TraitsOf(pending).CompletesWhenPodWorks || previousSignerStopped) &&
		pending.Stalled != "" && removed
}

// CanResumeTransition reports whether a stalled transition can continue, for example because its validator works again
// or was removed. pending is the transition's record.
func CanResumeTransition(observed *census.Census, ordinal int, pending *v1alpha1.Transition) bool {
	validator, state := observed.Get(ordinal), observed.NodeStates.ByOrdinal[ordinal]
	switch {
	case validator == nil:
		return false
	case canResumeMove(observed, validator):
		return true
	case !state.ExpectsPod && state.Pod == nil:
		return validator.SetEntry == nil && !validator.IsStaked() || observed.IsDownButCovered(*validator)
	case IsTransitionObsolete(observed, ordinal, pending):
		return true
	case pending.AwaitsRelease():
		return false // the previous signer still signs, although it must stop
	case pending.Kind == v1alpha1.TransitionRecover && !observed.IsHalted() && observed.Height > pending.Height+1 &&
		(pending.Height > 0 || observed.TakenAt.Sub(observed.BlockTime) < voteLagBlocks*observed.BlockInterval):
		return true // the recovery stalled during a halt, and that halt is over
	case pending.Kind == v1alpha1.TransitionRotate && observed.SigningStreak(pending.ToKey) > 0:
		return true
	case hasFailedWithEditSinceStall(state, pending):
		return true // the edit can still be undone
	case !workload.IsReady(state.Pod) || string(state.Pod.UID) == pending.Pod:
		return false
	case validator.SetEntry != nil:
		return observed.Health(*validator).State == census.Healthy
	}
	synced, _ := observed.IsSynced(validator)
	return synced
}

// hasFailedWithEditSinceStall reports whether the new pod of a restart has started only after the stall, and has exited with an edited ConfigMap.
func hasFailedWithEditSinceStall(state workload.NodeState, pending *v1alpha1.Transition) bool {
	return transition.TriesEdits(pending) && workload.LastExit(state.Pod) != nil && string(state.Pod.UID) != pending.Pod
}

// KeyChanged reports whether a validator's entry in status.roster already has the key and the signer that a rotation or
// a handover was meant to set. For a handover, that applies only if the key ends up in this network and cluster. The
// transition then only has to verify that the node signs.
func KeyChanged(entry *v1alpha1.RosterEntry, pending *v1alpha1.Transition) bool {
	endsHere := pending.Side == SideIn || pending.Side == "" && pending.ToCluster == ""
	previousSignerStopped := pending.Kind == v1alpha1.TransitionHandover && endsHere && pending.MinSigningHeight > 0
	return (previousSignerStopped || pending.Kind == v1alpha1.TransitionRotate) &&
		entry.Address == pending.ToKey && entry.RemoteSigner == pending.RemoteSigner
}

// RequireUnjailed returns an error if a validator is jailed after its key has moved or changed.
//
// The normal verification of a key change does not notice that. A jailed validator is outside the consensus set, so the
// verification expects no signatures, and passes once the node has the key and is synced.
//
// change completes the message "the key of NAME ...".
func RequireUnjailed(observed *census.Census, ordinal int, change string) error {
	if validator := observed.Get(ordinal); validator == nil || validator.StakingRecord.Status != chain.Jailed {
		return nil
	}
	return fault.New(fault.TimedOut, "the key of %s %s, but the chain has jailed the validator", observed.DisplayName(ordinal), change).
		WithAdvice("do not start the previous signer again; run: %s", remedy.Unjail(observed.NodeStates.Layout.Name(ordinal)))
}

// IsAwaitingKey reports whether a validator waits for its consensus key to move here from another ValidatorNetwork on
// the same chain. The other network still has its key, and its node in this network runs with a temporary key.
func IsAwaitingKey(vnet *v1alpha1.ValidatorNetwork, ordinal int) bool {
	entry := network.RosterEntryOf(vnet, ordinal)
	return entry != nil && chain.Status(entry.State) == chain.Moved && !entry.RemoteSigner
}
