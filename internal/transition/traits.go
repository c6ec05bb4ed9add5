// Package transition describes the kinds of transition, and converts one kind into another. A transition is a
// node restart in progress, recorded in status.roster so that a later run can finish it after an interruption.
//
// Code that all operations share tests a trait instead of the kind. A new kind therefore needs only an entry
// here and an operation that finishes it.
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
	// Finisher is the operation whose steps finish the transition.
	Finisher string
	// Urgency orders the transitions that an interrupted run has left: those with the highest value are
	// finished first, as a batch. With 0, each transition is finished separately.
	Urgency int
	// Trial is true if the restart tests a changed revision, and its result decides whether other nodes get
	// that revision.
	Trial bool
	// Returns is true if the node rolls back to its previous revision.
	Returns bool
	// AtHalt is true if all nodes of a halted chain restart together, without a trial or a rollback.
	AtHalt bool
	// ChangesKey is true if the node gets another key or signer.
	ChangesKey bool
	// ReplacesData is true if the node gets other chain data.
	ReplacesData bool
	// OnlyNeedsPod is true if a working pod completes the transition: no old signer must be stopped, and no
	// request to the node must be withdrawn.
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

// OfKind returns the traits of a kind. An unknown kind, written by a later release, is finished by the roll
// operation.
func OfKind(kind v1alpha1.TransitionKind) Traits {
	if traits, known := kinds[kind]; known {
		return traits
	}
	return Traits{Noun: strings.ToLower(string(kind)), Finisher: operation.Roll}
}

// Of returns the traits of a transition; the zero value for nil.
func Of(t *v1alpha1.Transition) Traits {
	if t == nil {
		return Traits{}
	}
	return OfKind(t.Kind)
}

// RestartsOnly reports whether the kind is a restart or its rollback, and so changes neither the key, the data nor the chain's binary.
func (k Traits) RestartsOnly() bool { return k.Trial || k.Returns }

// KeepsRevision reports whether the kind changes the key or the data. Such a transition continues after a
// chain upgrade.
func (k Traits) KeepsRevision() bool { return k.ChangesKey || k.ReplacesData }

// KeepsData reports whether the new pod must find the data that the deleted pod had.
func (k Traits) KeepsData() bool { return !k.ReplacesData && !k.Returns }

// TriesRevision reports whether a transition is a restart that tests a new revision.
func TriesRevision(t *v1alpha1.Transition) bool { return Of(t).Trial && t.FromRevision != t.ToRevision }

// Plain reports whether a transition is a restart that changes nothing.
func Plain(t *v1alpha1.Transition) bool { return Of(t).Trial && t.FromRevision == t.ToRevision }

// Revertible reports whether a transition brings a new revision that is rolled back if it fails.
func Revertible(t *v1alpha1.Transition) bool {
	revertibleKind := Of(t).Trial || Of(t).ChangesKey
	return revertibleKind && t.FromRevision != t.ToRevision && !t.NoRollback
}

// RevertibleTrial reports whether a transition tries a new revision, and is rolled back if that fails.
func RevertibleTrial(t *v1alpha1.Transition) bool { return Of(t).Trial && Revertible(t) }

// Become changes the kind of a transition, and the fields whose meaning depends on the kind.
func Become(t *v1alpha1.Transition, kind v1alpha1.TransitionKind) {
	switch to := OfKind(kind); {
	case t.Kind == kind:
	case to.Returns:
		t.FromRevision, t.ToRevision = t.ToRevision, t.FromRevision
	case to.Trial: // the previous kind's work is done; it only remains to verify that the current pod works
		t.FromRevision, t.NoRollback = t.ToRevision, true
		t.Image, t.Resync, t.MinSigningHeight, t.JailHeight = "", nil, 0, 0
	}
	t.Kind = kind
}
