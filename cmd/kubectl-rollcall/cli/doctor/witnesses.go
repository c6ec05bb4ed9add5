package doctor

import (
	"errors"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// checkWitnesses reports on spec.chain.witnesses, the additional RPC nodes from which Rollcall reads the chain. It skips the witnesses that
// are also followers (the network's own non-validator nodes), because checkFollowers covers those.
func (e *examination) checkWitnesses(observed *census.Census) {
	var problems, unqueried []string
	witnesses := slices.DeleteFunc(slices.Clone(observed.Witnesses), func(w census.Witness) bool {
		return slices.ContainsFunc(e.layout.Followers(), func(ordinal int) bool { return census.Endpoint(e.network, ordinal) == w.Endpoint })
	})
	for _, w := range witnesses {
		switch problem := observed.WitnessProblem(w); {
		case problem == "":
		case w.Endpoint == "" || errors.Is(w.Err, kube.ErrAddressNotAllowed): // its credentials, or its address, work only in the cluster
			unqueried = append(unqueried, w.DisplayName())
		default:
			problems = append(problems, w.DisplayName()+": "+problem)
		}
	}
	switch {
	case len(witnesses) == 0:
	case len(problems) == 0 && len(unqueried) > 0:
		e.report(diag.Witnesses, diag.Unknown, "cannot be queried from here: %s; see the metric rollcall_witness_up", fault.JoinNames(unqueried))
	default:
		e.reportProblems(diag.Witnesses, "the chain is followed by "+plan.CountNoun(len(witnesses), "witness node"),
			remedy.New("fix or replace these entries of spec.chain.witnesses: %s",
				e.editNetworkCommand()), problems)
	}
}
