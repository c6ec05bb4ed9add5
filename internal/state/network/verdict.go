package network

import (
	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
)

// EvaluateHealth evaluates a network's health against its desired number of validators. observed may be nil.
func EvaluateHealth(n *v1alpha1.ValidatorNetwork, observed *census.Census, options verdict.Options) verdict.Verdict {
	inputs := CountInputs{RunningValidators: n.Status.Validators}
	if observed != nil {
		inputs.RunningValidators = int32(observed.CurrentValidatorCount())
	}
	return verdict.Evaluate(n, observed, int(TargetCount(n, inputs)), options)
}
