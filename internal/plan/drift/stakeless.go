package drift

import (
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// actionForSetChange returns the action to report for a difference that needs a change of the consensus set. It normally
// returns the text in repairAction. But Rollcall cannot change the set of a chain that does not choose validators by
// stake, such as a proof-of-authority chain.
func (f *finder) actionForSetChange(validator *census.Validator, repairAction string) remedy.Advice {
	if validator.StakingRecord.Stakeless {
		return remedy.New("not repaired: change the set through the chain's authority or provider chain, or change the count with %s", remedy.ScaleN())
	}
	return f.actionByPolicy(repairAction)
}
