package drift

import (
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// setChangeAction returns the action to report for a difference that needs a change of the consensus set. Rollcall
// cannot make that change on a chain whose set is not decided by stake.
func (f *finder) setChangeAction(v *census.Validator, repair string) remedy.Advice {
	if v.Record.Stakeless {
		return remedy.New("not repaired: change the set through the chain's authority or provider chain, or change the count with %s", remedy.ScaleN())
	}
	return f.actionByPolicy(repair)
}
