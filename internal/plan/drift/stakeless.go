package drift

import (
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// changesSet is the answer to a difference that only a change of the consensus set repairs.
func (f *finder) changesSet(v *census.Validator, repair string) remedy.Advice {
	if v.Record.Stakeless {
		return remedy.New("not repaired: change the set through the chain's authority or provider chain, or change the count with %s", remedy.ScaleN())
	}
	return f.answer(repair)
}
