// Package transition describes the kinds of transition, and their state machine. A transition is the restart
// of a chain node's pod that is in progress, recorded in status.roster so that a later run can finish it after an
// interruption.
//
// Code that is shared by all operations checks a trait, such as ChangesKey, where it can. A new kind needs an entry in this file, its
// path in phase.go, and an operation with its actions.
package transition

import (
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/operation"
)

// Traits are the properties of a kind of transition.
type Traits struct {
	// Noun names the kind in a sentence.
	Noun string
	// FinishingOperation is the operation whose steps finish the transition.
	FinishingOperation string
	// Urgency decides which transitions a run finishes first after an interruption. The run takes all transitions with
	// the highest value together. Transitions with the value 0 are finished one at a time.
	Urgency int
	// IsRollingRestart is true for an ordinary restart. If it deploys a new revision of the pod template, its result
	// decides whether other nodes get that revision too.
	IsRollingRestart bool
	// IsRollback is true if the node rolls back to its previous revision.
	IsRollback bool
	// RestartsAtHalt is true if all nodes of a halted chain restart together. No node tests the change first, and
	// there is no rollback.
	RestartsAtHalt bool
	// ChangesKey is true if the node gets a different consensus key or remote signer.
	ChangesKey bool
	// ReplacesData is true if the node's chain data is replaced.
	ReplacesData bool
	// CompletesWhenPodWorks is true if the transition is complete as soon as the new pod works. It is false if there can be
	// cleanup left to do, such as stopping an old signer, or withdrawing a request that Rollcall has made to the node.
	CompletesWhenPodWorks bool
}

var traitsByKind = map[v1alpha1.TransitionKind]Traits{
	v1alpha1.TransitionRestart:  {Noun: "restart", FinishingOperation: operation.Roll, Urgency: 2, IsRollingRestart: true, CompletesWhenPodWorks: true},
	v1alpha1.TransitionRollback: {Noun: "rollback", FinishingOperation: operation.Roll, Urgency: 3, IsRollback: true, CompletesWhenPodWorks: true},
	v1alpha1.TransitionUpgrade:  {Noun: "upgrade", FinishingOperation: operation.Upgrade, Urgency: 1, RestartsAtHalt: true, CompletesWhenPodWorks: true},
	v1alpha1.TransitionRecover:  {Noun: "recovery", FinishingOperation: operation.Recover, Urgency: 4, RestartsAtHalt: true},
	v1alpha1.TransitionRotate:   {Noun: "key rotation", FinishingOperation: operation.Rotate, ChangesKey: true, CompletesWhenPodWorks: true},
	v1alpha1.TransitionHandover: {Noun: "handover", FinishingOperation: operation.Handover, ChangesKey: true},
	v1alpha1.TransitionResync:   {Noun: "resync", FinishingOperation: operation.Resync, ReplacesData: true},
}

// TraitsOfKind returns the traits of a kind. A newer Rollcall release may have written a kind that this release does
// not know. The operation roll (rolling restart) finishes such a transition.
func TraitsOfKind(kind v1alpha1.TransitionKind) Traits {
	if traits, known := traitsByKind[kind]; known {
		return traits
	}
	return Traits{Noun: strings.ToLower(string(kind)), FinishingOperation: operation.Roll}
}

// TraitsOf returns the traits of a transition; the zero value for nil.
func TraitsOf(transition *v1alpha1.Transition) Traits {
	if transition == nil {
		return Traits{}
	}
	return TraitsOfKind(transition.Kind)
}

// IsRestartOrRollback reports whether the kind is an ordinary restart or its rollback. Such a transition changes
// neither the key, the data nor the chain's binary.
func (t Traits) IsRestartOrRollback() bool { return t.IsRollingRestart || t.IsRollback }

// KeepsRevision reports whether the purpose of the transition is to change the key or the data, and not the revision of
// the pod template. The difference matters when a chain upgrade gives the pod a new revision. That makes a pending
// change of the revision obsolete, but a change of the key or the data must still be finished.
func (t Traits) KeepsRevision() bool { return t.ChangesKey || t.ReplacesData }

// KeepsData reports whether the new pod must find the data that the deleted pod had.
func (t Traits) KeepsData() bool { return !t.ReplacesData && !t.IsRollback }

// TestsNewRevision reports whether a transition is an ordinary restart that gives the pod a new revision.
func TestsNewRevision(transition *v1alpha1.Transition) bool {
	return TraitsOf(transition).IsRollingRestart && transition.FromRevision != transition.ToRevision
}

// IsPlainRestart reports whether a transition is a restart that keeps the pod's revision.
func IsPlainRestart(transition *v1alpha1.Transition) bool {
	return TraitsOf(transition).IsRollingRestart && transition.FromRevision == transition.ToRevision
}

// CanRollBack reports whether a transition deploys a new revision or an edited ConfigMap, and undoes that if the node fails.
func CanRollBack(transition *v1alpha1.Transition) bool {
	revertibleKind := TraitsOf(transition).IsRollingRestart || TraitsOf(transition).ChangesKey
	return revertibleKind && (transition.FromRevision != transition.ToRevision || len(transition.ConfigMaps) > 0) && !transition.NoRollback
}

// IsRestartWithRollback is like CanRollBack, but is true only for an ordinary restart, and not for a key change.
func IsRestartWithRollback(transition *v1alpha1.Transition) bool {
	return TraitsOf(transition).IsRollingRestart && CanRollBack(transition)
}

// TriesEdits reports whether a transition is an ordinary restart that restores edited ConfigMaps if the node fails.
func TriesEdits(transition *v1alpha1.Transition) bool {
	return IsRestartWithRollback(transition) && len(transition.ConfigMaps) > 0
}

// ChangeKind changes the kind of a transition, and the fields whose meaning depends on the kind.
func ChangeKind(transition *v1alpha1.Transition, kind v1alpha1.TransitionKind) {
	switch to := TraitsOfKind(kind); {
	case transition.Kind == kind:
	case to.IsRollback:
		transition.FromRevision, transition.ToRevision = transition.ToRevision, transition.FromRevision
	case to.IsRollingRestart: // the previous kind's work is done; it only remains to verify that the current pod works
		transition.FromRevision, transition.ConfigMaps, transition.NoRollback = transition.ToRevision, nil, true
		transition.Image, transition.Resync, transition.MinSigningHeight, transition.JailHeight = "", nil, 0, 0
	}
	transition.Kind = kind
}
