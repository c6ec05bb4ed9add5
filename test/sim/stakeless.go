package sim

import "github.com/rollcall-dev/rollcall/api/v1alpha1"

// hasEntry reports whether a roster entry is the validator's. Without x/staking no entry has an operator.
func (w *world) hasEntry(v *validator, e v1alpha1.RosterEntry) bool {
	return e.Operator == v.operator || w.chain.Stakeless && int(e.Ordinal) == v.index
}
