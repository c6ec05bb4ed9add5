package network

import (
	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
)

// Verdict evaluates a network's health against its desired count. c is the observed state of the pods and the
// chain, and may be nil.
func Verdict(n *v1alpha1.ValidatorNetwork, c *census.Census, o verdict.Options) verdict.Verdict {
	f := Facts{Runs: n.Status.Validators}
	if c != nil {
		f.Runs = int32(c.Running())
	}
	return verdict.Of(n, c, int(Target(n, f)), o)
}
