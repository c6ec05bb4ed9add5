package gate

import (
	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

// Revertible reports whether a restart brings a new revision that is rolled back if it fails.
func Revertible(t *v1alpha1.Transition) bool {
	return (t.Kind == v1alpha1.TransitionRestart || plan.ChangesKey(t)) && t.FromRevision != t.ToRevision && !t.NoRollback
}

// RestartsOnly reports whether a transition is a restart or its rollback, and so changes neither
// the key nor the chain's binary.
func RestartsOnly(t *v1alpha1.Transition) bool {
	return t.Kind == v1alpha1.TransitionRestart || t.Kind == v1alpha1.TransitionRollback
}
