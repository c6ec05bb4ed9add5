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

// ErrNothingRecorded means that the previous chain is already forgotten, and the status has recorded no block since.
var ErrNothingRecorded = errors.New("the status records no chain")

func stopped(u *workload.Units) bool { return len(u.Pods()) == 0 }

// prove returns the evidence that the chain in the ValidatorNetwork's status no longer exists. Either the running
// nodes have a different history, or no node runs and no data remains.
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
	op := n.Status.LastOperation
	alreadyForgotten := census.RecordedHeight(n) == 0 && op != nil && op.Type == Operation
	if fault.Is(err, fault.Refused) && alreadyForgotten {
		return reset, ErrNothingRecorded
	}
	// Without a recorded block, as after a mistyped chain ID, there is no old data to check.
	if err != nil || census.RecordedHeight(n) == 0 {
		return reset, err
	}
	return reset, requireProvenClaims(ctx, s, u, sets, reset.Proven)
}

// requireNoData fails if the stopped nodes may still have the previous chain's data.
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
		Hint("to reset the chain, run %s, or start the nodes if their claims already have the new chain; then %s",
			deleteCommands(claims), remedy.CommandAgain)
}
