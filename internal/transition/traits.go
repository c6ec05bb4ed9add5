// Package transition describes the kinds of transition, and converts one kind into another. A transition is a
// node restart in progress, recorded in status.roster so that a later run can finish it after an interruption.
//
// Code that is shared by all operations checks a trait, such as ChangesKey, and does not compare kinds. A new kind
// therefore needs only an entry in this file, and an operation that finishes it.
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
	Finisher string
	// Urgency is the order in which unfinished transitions are finished after an interruption. All transitions with
	// the highest value are finished first, together. Transitions with the value 0 are finished one at a time.
	Urgency int
	// IsRollingRestart is true for an ordinary restart. If it deploys a new revision of the pod template, its result
	// decides whether other nodes get that revision too.
	Trial bool
	// IsRollback is true if the node rolls back to its previous revision.
	Returns bool
	// RestartsAtHalt is true if all nodes of a halted chain restart together. No node tests the change first, and
	// there is no rollback.
	AtHalt bool
	// ChangesKey is true if the node gets a different consensus key or remote signer.
	ChangesKey bool
	// ReplacesData is true if the node's chain data is replaced.
	ReplacesData bool
	// OnlyNeedsPod is true if the transition is complete as soon as the new pod works. It is false if cleanup may
	// remain, such as stopping an old signer, or withdrawing a request that Rollcall has made to the node.
	OnlyNeedsPod bool
}

var kinds = map[v1alpha1.TransitionKind]Traits{
	v1alpha1.TransitionRestart:  {Noun: "restart", Finisher: operation.Roll, Urgency: 2, Trial: true, OnlyNeedsPod: true},
	v1alpha1.TransitionRollback: {Noun: "rollback", Finisher: operation.Roll, Urgency: 3, Returns: true, OnlyNeedsPod: true},
	v1alpha1.TransitionUpgrade:  {Noun: "upgrade", Finisher: operation.Upgrade, Urgency: 1, AtHalt: true, OnlyNeedsPod: true},
	v1alpha1.TransitionRecover:  {Noun: "recovery", Finisher: operation.Recover, Urgency: 4, AtHalt: true},
	v1alpha1.TransitionRotate:   {Noun: "key rotation", Finisher: operation.Rotate, ChangesKey: true, OnlyNeedsPod: true},
	v1alpha1.TransitionHandover: {Noun: "handover", Finisher: operation.Handover, ChangesKey: true},
	v1alpha1.TransitionResync:   {Noun: "resync", Finisher: operation.Resync, ReplacesData: true},
}

// TraitsOfKind returns the traits of a kind. A newer Rollcall release may have written a kind that this release does
// not know. The operation roll (rolling restart) finishes such a transition.
func OfKind(kind v1alpha1.TransitionKind) Traits {
	if traits, known := kinds[kind]; known {
		return traits
	}
	return Traits{Noun: strings.ToLower(string(kind)), Finisher: operation.Roll}
}

// TraitsOf returns the traits of a transition; the zero value for nil.
func Of(transition *v1alpha1.Transition) Traits {
	if transition == nil {
		return Traits{}
	}
	return OfKind(transition.Kind)
}

// IsRestartOrRollback reports whether the kind is an ordinary restart or its rollback. Such a transition changes
// neither the key, the data nor the chain's binary.
func (t Traits) RestartsOnly() bool { return t.Trial || t.Returns }

// KeepsRevision reports whether the purpose of the transition is to change the key or the data, and not the revision
// of the pod template. Such a transition continues after a chain upgrade.
func (t Traits) KeepsRevision() bool { return t.ChangesKey || t.ReplacesData }

// KeepsData reports whether the new pod must find the data that the deleted pod had.
func (t Traits) KeepsData() bool { return !t.ReplacesData && !t.Returns }

// TestsNewRevision reports whether a transition is a restart that tests a new revision.
func TriesRevision(transition *v1alpha1.Transition) bool {
	return Of(transition).Trial && transition.FromRevision != transition.ToRevision
}

// IsPlainRestart reports whether a transition is a restart that keeps the pod's revision.
func Plain(transition *v1alpha1.Transition) bool {
	return Of(transition).Trial && transition.FromRevision == transition.ToRevision
}

// CanRollBack reports whether a transition deploys a new revision, and rolls back to the old revision if the node
// fails.
func Revertible(transition *v1alpha1.Transition) bool {
	revertibleKind := Of(transition).Trial || Of(transition).ChangesKey
	return revertibleKind && transition.FromRevision != transition.ToRevision && !transition.NoRollback
}

// IsRestartWithRollback is like CanRollBack, but is true only for an ordinary restart, and not for a key change.
func RevertibleTrial(transition *v1alpha1.Transition) bool {
	return Of(transition).Trial && Revertible(transition)
}

// ChangeKind changes the kind of a transition, and the fields whose meaning depends on the kind.
func Become(transition *v1alpha1.Transition, kind v1alpha1.TransitionKind) {
	switch to := OfKind(kind); {
	case transition.Kind == kind:
	case to.Returns:
		transition.FromRevision, transition.ToRevision = transition.ToRevision, transition.FromRevision
	case to.Trial: // the previous kind's work is done; it only remains to verify that the current pod works
		transition.FromRevision, transition.NoRollback = transition.ToRevision, true
		transition.Image, transition.Resync, transition.MinSigningHeight, transition.JailHeight = "", nil, 0, 0
	}
	transition.Kind = kind
}
