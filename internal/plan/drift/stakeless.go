package drift

import "github.com/rollcall-dev/rollcall/internal/census"

// changesSet is the answer to a difference that only a change of the consensus set repairs.
func (f *finder) changesSet(v *census.Validator, repair string) string {
	if v.Record.Stakeless {
		return "not repaired: change the set through the chain's authority or provider chain, or change the count with kubectl rollcall scale N"
	}
	return f.answer(repair)
}
