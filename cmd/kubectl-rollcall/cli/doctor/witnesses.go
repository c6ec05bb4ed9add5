package doctor

import (
	"errors"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

const witnessesCheck = "witnesses"

// checkWitnesses reports on spec.chain.witnesses, the additional RPC nodes from which Rollcall reads the chain. It
// skips those that checkFollowers covers.
func (x *examination) checkWitnesses(c *census.Census) {
	var problems, unqueried []string
	others := slices.DeleteFunc(slices.Clone(c.Witnesses), func(w census.Witness) bool {
		return slices.ContainsFunc(x.order.Followers(), func(o int) bool { return census.Endpoint(x.network, o) == w.Endpoint })
	})
	for _, w := range others {
		switch problem := c.WitnessProblem(w); {
		case problem == "":
		case w.Endpoint == "" || errors.Is(w.Err, kube.ErrInsideOnly): // its credentials, or its address, work only in the cluster
			unqueried = append(unqueried, w.Title())
		default:
			problems = append(problems, w.Title()+": "+problem)
		}
	}
	switch {
	case len(others) == 0:
	case len(problems) == 0 && len(unqueried) > 0:
		x.note(witnessesCheck, Unknown, "cannot be queried from here: %s; see the metric rollcall_witness_up", fault.Names(unqueried))
	default:
		x.addProblems(witnessesCheck, "the chain is followed by "+plan.Count(len(others), "witness node"),
			remedy.New("fix or replace these entries of spec.chain.witnesses: %s",
				x.editNetwork()), problems)
	}
}
