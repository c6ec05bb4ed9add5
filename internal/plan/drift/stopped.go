package drift

import (
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// The key of a validator that a user has stopped may run elsewhere, so reconcile neither starts nor unstakes it.

// stoppedOnPurpose explains why no repair may start the missing pods of the desired validators; it is empty if a repair may.
func (f *finder) stoppedOnPurpose() remedy.Advice {
	states := f.observed.NodeStates
	if set := states.SharedStatefulSet; set != nil && len(f.desired.Without(states.ExpectedValidators())) > 0 {
		if refusal := workload.StoppedOnPurposeError(set); refusal != nil {
			return remedy.New("%s; %s", refusal.Err.Error(), refusal.Advice)
		}
	}
	for i := range f.observed.Validators {
		if advice := f.adviceForStoppedWorkload(&f.observed.Validators[i]); !advice.IsEmpty() {
			return advice
		}
	}
	return remedy.None
}

// adviceForStoppedWorkload is empty unless a user has stopped or deleted a StatefulSet that Rollcall would start again.
// Rollcall itself unstakes a validator before it stops it.
func (f *finder) adviceForStoppedWorkload(validator *census.Validator) remedy.Advice {
	if f.vnet.Spec.Workload.Template == "" || !f.desired.Has(validator.Ordinal) || !validator.StakingRecord.Status.IsEligible() ||
		f.observed.NodeStates.ByOrdinal[validator.Ordinal].ExpectsPod {
		return remedy.None
	}
	return remedy.New("a user has stopped %s; make sure that its key runs nowhere else, then run %s",
		f.layout.Name(validator.Ordinal), remedy.Scale(f.TargetCount))
}
