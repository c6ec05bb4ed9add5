package network

import (
	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
)

// EvaluateHealth evaluates a network's health against its desired number of validators. observed is the state of the
// pods and the chain, and may be nil.
func Verdict(n *v1alpha1.ValidatorNetwork, observed *census.Census, options verdict.Options) verdict.Verdict {
	inputs := Facts{Runs: n.Status.Validators}
	if observed != nil {
		inputs.Runs = int32(observed.Running())
	}
	return verdict.Of(n, observed, int(Target(n, inputs)), options)
}
