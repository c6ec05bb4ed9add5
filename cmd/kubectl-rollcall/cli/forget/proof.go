package forget

import (
	"context"
	"errors"
	"slices"

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/live"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// ErrNothingRecorded is the result of Prepare for a running chain that has no record to contradict.
var ErrNothingRecorded = errors.New("the status records no chain")

func stopped(u *workload.Units) bool { return len(u.Pods()) == 0 }

// prove finds the evidence that the recorded history is gone: in the nodes, or else in the absence of their data.
func prove(ctx context.Context, s *step.Session, u *workload.Units, sets []nodeSet) (census.Reset, error) {
	n := s.Network
	if stopped(u) {
		return census.Reset{ChainID: n.Spec.Chain.ChainID, Evidence: "no node has a pod or a claim"}, requireNoData(ctx, s, sets)
	}
	t, err := live.Taker(ctx, s, n)
	if errors.Is(err, live.ErrInsideOnly) {
		return census.Reset{}, fault.New(fault.Refused, "cannot verify that the chain was reset").Wrap(err).
			Hint("for a new chain ID, run %s and apply the manifest with that ID; otherwise run: %s",
				remedy.Kubectl("delete vnet %s", n.Name).In(n.Namespace), census.ResetRemedy(n))
	}
	if err != nil {
		return census.Reset{}, err
	}
	reset, err := t.ProveReset(ctx, u)
	if op := n.Status.LastOperation; fault.Is(err, fault.Refused) && census.RecordedHeight(n) == 0 && op != nil && op.Type == Operation {
		return reset, ErrNothingRecorded
	}
	if err != nil || census.RecordedHeight(n) == 0 { // a mistyped chain ID has left no data
		return reset, err
	}
	return reset, requireProvenClaims(ctx, s, u, sets, reset.Proven)
}

// requireNoData refuses stopped nodes that could continue the recorded history.
func requireNoData(ctx context.Context, s *step.Session, sets []nodeSet) error {
	refuse := func(format string, args ...any) *fault.Error {
		return fault.New(fault.Refused, "the nodes are stopped, but the recorded history may still exist").Because(format, args...).
			Hint("start the nodes on the new chain, then %s", remedy.CommandAgain)
	}
	if _, external := census.WitnessesOf(s.Network); len(external) > 0 {
		return refuse("spec.chain.witnesses lists nodes outside this network")
	}
	if len(sets) == 0 || slices.ContainsFunc(s.Order.Separate(), s.Order.Uneditable) {
		return refuse("the volumes of the nodes are unknown")
	}
	if i := slices.IndexFunc(sets, func(set nodeSet) bool { return !set.hasClaims() }); i >= 0 {
		return refuse("%s keeps its data in no claim", workload.Of(sets[i].StatefulSet))
	}
	claims, err := listClaims(ctx, s, sets)
	if err != nil || len(claims) == 0 {
		return err
	}
	exist := "exists"
	if len(claims) > 1 {
		exist = "exist"
	}
	return refuse("%s %s", describeClaims(claims), exist).
		Hint("to reset the chain, run %s, or start the nodes if their claims already have the new chain; then %s", deleteCommands(claims), remedy.CommandAgain)
}
