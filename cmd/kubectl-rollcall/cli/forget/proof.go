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

func allNodesStopped(workloads *workload.NodeStates) bool { return len(workloads.Pods()) == 0 }

// proveReset returns the evidence that the chain in the ValidatorNetwork's status no longer exists. Either the running chain nodes have
// other blocks than the status records, or no chain node runs and no data remains.
func proveReset(ctx context.Context, s *step.Session, workloads *workload.NodeStates, sets []nodeWorkload) (census.Reset, error) {
	n := s.Network
	if allNodesStopped(workloads) {
		return census.Reset{ChainID: n.Spec.Chain.ChainID, Evidence: "no node has a pod or a claim"}, requireNoData(ctx, s, sets)
	}
	collector, err := live.Taker(ctx, s, n)
	if errors.Is(err, live.ErrInsideOnly) {
		return census.Reset{}, fault.New(fault.Refused, "cannot verify that the chain was reset").Wrap(err).
			WithAdvice("for a new chain ID, run %s and apply the manifest with that ID; otherwise run: %s",
				remedy.DeleteNetwork(n.Namespace, n.Name), census.ClearStatusCommand(n))
	}
	if err != nil {
		return census.Reset{}, err
	}
	reset, err := collector.ConfirmReset(ctx, workloads)
	lastOperation := n.Status.LastOperation
	alreadyForgotten := census.RecordedHeight(n) == 0 && lastOperation != nil && lastOperation.Type == Operation
	if fault.HasCode(err, fault.Refused) && alreadyForgotten {
		return reset, ErrNothingRecorded
	}
	// If the status has never recorded a block, for example because the chain ID was mistyped, there is no old data to check.
	if err != nil || census.RecordedHeight(n) == 0 {
		return reset, err
	}
	return reset, requireClaimsOnNewChain(ctx, s, workloads, sets, reset.ConfirmedNodes)
}

// requireNoData fails if the stopped nodes may still have the previous chain's data.
func requireNoData(ctx context.Context, s *step.Session, sets []nodeWorkload) error {
	refusal := func(format string, args ...any) *fault.Error {
		return fault.New(fault.Refused, "the nodes are stopped, but the recorded history may still exist").Because(format, args...).
			WithAdvice("start the nodes on the new chain, then %s", remedy.RunCommandAgain)
	}
	if _, external := census.WitnessesOf(s.Network); len(external) > 0 {
		return refusal("spec.chain.witnesses lists nodes outside this network")
	}
	if len(sets) == 0 || slices.ContainsFunc(s.Layout.NamedNodes(), s.Layout.LacksPodTemplate) {
		return refusal("the volumes of the nodes are unknown")
	}
	if i := slices.IndexFunc(sets, func(set nodeWorkload) bool { return !set.hasClaims() }); i >= 0 {
		return refusal("%s keeps its data in no claim", workload.SourceWorkload(sets[i].StatefulSet))
	}
	claims, err := listClaims(ctx, s, sets)
	if err != nil || len(claims) == 0 {
		return err
	}
	verb := "exists"
	if len(claims) > 1 {
		verb = "exist"
	}
	return refusal("%s %s", describeClaims(claims), verb).
		WithAdvice("to reset the chain, run %s, or start the nodes if their claims already have the new chain; then %s",
			deleteCommands(claims), remedy.RunCommandAgain)
}
