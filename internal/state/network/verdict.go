package network

import (
	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
)

// Verdict judges a network against its desired count. The census may be nil.
func Verdict(n *v1alpha1.ValidatorNetwork, c *census.Census, o verdict.Options) verdict.Verdict {
	f := Facts{Runs: n.Status.Validators}
	if c != nil {
		f.Runs = int32(c.Running())
	}
	return verdict.Of(n, c, int(Target(n, f)), o)
}
