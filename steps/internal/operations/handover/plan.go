package handover

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
	"github.com/rollcall-dev/rollcall/steps/internal/upgradeguard"
)

// This file checks and plans a handover, the move of a validator's consensus key to another signer. The previous signer
// must first release the key: it stops, and the key is seen not to vote for plan.UnsignedBlocksBeforeHandover blocks.
// The height at that moment is the new signer's minimum signing height (MinSigningHeight), which the user passes as the
// parameter "floor". "Another network" is another ValidatorNetwork on the same chain.

// Request has the parameters of a handover.
type Request struct {
	// Floor is the minimum signing height that the source network has printed. It is 0 until the source has released
	// the key.
	Floor int64
	// OldIsStopped is a user's confirmation that the previous remote signer is stopped.
	OldIsStopped bool
	// WithoutFence is a user's confirmation that the key may move to another network although its source cannot be fenced.
	WithoutFence bool
	// To is the Kubernetes cluster to which the validator moves. It is empty if the validator stays.
	To string
}

// Plan plans the move of one validator's key to another signer, Kubernetes cluster or network.
func Plan(ctx context.Context, s *step.Session, request Request) (step.Result, error) {
	if len(s.Common.Names) != 1 {
		return step.Result{}, fault.New(fault.Config, "a handover takes exactly one validator, not %d", len(s.Common.Names)).
			WithAdvice("name one validator")
	}
	ordinal, _ := s.Layout.Ordinal(s.Common.Names[0]) // the name was validated when the session was set up
	if pendingMove := network.ClusterMoveOf(s.Network, ordinal); pendingMove != nil {
		request.To = cmp.Or(request.To, pendingMove.ToCluster)
	}
	if request.To != "" {
		return planClusterMove(ctx, s, request, ordinal)
	}
	// This refusal precedes those that advise the user to remove the key, or to stop its signer.
	if s.Common.Side == step.SideOut && !request.WithoutFence {
		if err := requireFence(ctx, s, ordinal); err != nil {
			return step.Result{}, err
		}
	}
	return planKeyHandover(ctx, s, request, ordinal)
}

// planKeyHandover plans a handover in which the validator's pod stays in its Kubernetes cluster.
func planKeyHandover(ctx context.Context, s *step.Session, request Request, ordinal int) (step.Result, error) {
	keysByOrdinal, err := s.ReadKeys(ctx, []int{ordinal})
	if err != nil {
		return step.Result{}, err
	}
	if s.Common.Side == step.SideIn {
		return planArrival(ctx, s, keysByOrdinal[ordinal], request.Floor)
	}
	if request.Floor != 0 {
		return step.Result{}, fault.New(fault.Config, "a minimum signing height (floor) applies only to the destination network").
			WithAdvice("run the handover in the destination network with --in (in a workflow: -p side=in)")
	}
	observed, err := planning.TakeCensus(ctx, s)
	if err != nil {
		return step.Result{}, err
	}
	if !keysByOrdinal[ordinal].HasRemoteSigner {
		if observed.IsHalted() { // the chain may need this key to resume, so do not advise its removal
			return step.Result{}, plan.HaltedChainError(observed, ordinal, "a handover")
		}
		return step.Result{}, fault.New(fault.Config,
			"%s still holds the consensus key of %s: its next pod would sign in addition to the new signer", keysByOrdinal[ordinal].Source,
			s.Layout.DisplayName(ordinal)).
			WithAdvice("%s, which holds only the public key, and %s; keep the private key for the new signer%s",
				remedy.RemovePrivateKey.WithText("replace the entry %s with %s",
					s.Network.Spec.Keys.ConsensusEntry, s.Network.Spec.Keys.PublicEntry), remedy.RunAgain, secretDeployerAdvice(ctx, s, ordinal))
	}
	planned := plan.KeyHandover{Ordinal: ordinal, Side: string(s.Common.Side)}
	previousPlan, err := plan.FromStatus(s.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	validator, pending := observed.Get(ordinal), network.TransitionOf(s.Network, ordinal)
	if pending != nil && pending.Kind == v1alpha1.TransitionHandover {
		previousPlan.Handover = &plan.KeyHandover{Ordinal: ordinal, Side: pending.Side, MinSigningHeight: pending.MinSigningHeight}
	}
	switch earlier := previousPlan.Handover; {
	case validator == nil:
		// The validator is unknown. acceptHandover refuses it.
	case validator.HasMovedKey() && planned.Side != plan.SideOut: // the key has already moved to another network
		return step.Result{}, fault.New(fault.Refused, "another network has the key of %s", observed.DisplayName(ordinal)).
			WithAdvice("to move the key back, release it in that network, and run here: %s",
				remedy.Handover(s.Layout.Name(ordinal)).WithParameter(operation.ParamSide, "in"))
	case validator.HasMovedKey():
		if stillSigns, err := hasVotedRecently(ctx, s, observed, validator); err != nil {
			return step.Result{}, err
		} else if stillSigns {
			return planning.RecordEmptyPlan(ctx, s, "another network signs with the key of "+observed.DisplayName(ordinal))
		}
		planned.MinSigningHeight = observed.Height // the user might have lost the height that was printed earlier, so print a new height
	case isSameHandover(earlier, planned) && earlier.MinSigningHeight > 0 && canResumeHandover(ctx, s, observed, *earlier):
		planned = *earlier
	}
	return acceptHandover(ctx, s, request, observed, planned)
}

// acceptHandover checks a handover that takes the key from this network's signer, and records its plan.
func acceptHandover(ctx context.Context, s *step.Session, request Request, observed *census.Census, planned plan.KeyHandover) (step.Result, error) {
	ordinal := planned.Ordinal
	entry, pending := network.RosterEntryOf(s.Network, ordinal), network.TransitionOf(s.Network, ordinal)
	blocksUntilJail, err := gate.JailBudget(ctx, s, observed, observed.Get(ordinal))
	if err != nil {
		return step.Result{}, err
	}
	previousSigner := plan.PreviousSigner{IsRemote: entry == nil || entry.RemoteSigner, IsStopped: request.OldIsStopped, MissableBlocks: blocksUntilJail}
	handoverPlan, err := plan.MakeHandover(s.Network, observed, planned, previousSigner)
	isPending := pending != nil && pending.Kind == v1alpha1.TransitionHandover
	if err == nil && !previousSigner.IsRemote && !isPending {
		err = checkRestartWithoutKey(ctx, s, observed, ordinal)
	}
	// Another chain node must observe that the key has stopped signing. The validator's own node cannot do that,
	// because a node without its remote signer barely follows the chain.
	needsObserver := !previousSigner.IsRemote || (planned.MinSigningHeight == 0 && len(observed.UnmanagedValidators) > 0)
	if err == nil && needsObserver {
		err = observed.RequireOtherObserver(ordinal, "the key of "+observed.DisplayName(ordinal)+" has stopped signing")
	}
	if err != nil {
		return step.Result{}, err
	}
	res, err := planning.PrintPlan(s, handoverPlan)
	if err != nil || s.LockHold == nil { // a dry run holds no lock, and records nothing
		return res, err
	}
	if pod := observed.NodeStates.ByOrdinal[ordinal].Pod; pod != nil && !previousSigner.IsRemote {
		if err := s.Workload.DryRunRestart(ctx, pod); err != nil {
			return step.Result{}, err
		}
	}
	if err := planning.RecordPlan(ctx, s, handoverPlan); err != nil {
		return step.Result{}, err
	}
	s.RecordEvent(ctx, network.EventNormal, v1alpha1.EventPlanned, res.Message)
	return res, nil
}

// checkRestartWithoutKey checks the restart that removes a validator's private key from its pod. After that restart,
// the chain node relays no messages until the user starts the new signer. The restart is therefore refused if another
// validator has no peer except this node.
func checkRestartWithoutKey(ctx context.Context, s *step.Session, observed *census.Census, ordinal int) error {
	if err := checkKeyWillStayRemoved(ctx, s, ordinal); err != nil {
		return err
	}
	if err := upgradeguard.CheckKeyRestart(ctx, s, observed, ordinal); err != nil || !observed.OutageWouldCostSignatures(*observed.Get(ordinal)) {
		return err
	}
	s.ReadMesh(ctx, observed)
	return plan.CheckRemovalConnectivity(observed, roster.Ordinals{ordinal})
}

// hasVotedRecently reports whether a validator's key has voted within the last plan.UnsignedBlocksBeforeHandover
// blocks. If it finds no vote, but the chain nodes lack some of those blocks, the answer is unknown, and it returns an
// error.
func hasVotedRecently(ctx context.Context, s *step.Session, observed *census.Census, validator *census.Validator) (bool, error) {
	voted := func(commit chain.Commit) bool { return commit.Voted(validator.Identity.Address) }
	if slices.ContainsFunc(observed.Commits, voted) {
		return true, nil
	}
	var commits []chain.Commit
	var err error
	if commitCount := len(observed.Commits); commitCount > 0 {
		commits, err = s.ReadRecentCommits(ctx, observed, observed.Commits[commitCount-1].Height, plan.UnsignedBlocksBeforeHandover)
	}
	if found := slices.ContainsFunc(commits, voted); found || len(commits) == plan.UnsignedBlocksBeforeHandover {
		return found, nil
	}
	return false, fault.New(fault.Transient, "it is unknown whether another network signs with the key of %s", observed.DisplayName(validator.Ordinal)).
		Because("%w", cmp.Or(err, fmt.Errorf("the nodes have %d of the last %d blocks", len(commits), plan.UnsignedBlocksBeforeHandover))).
		WithAdvice("check the nodes with %s, and %s", remedy.Doctor(), remedy.RunAgain)
}

// maxResumeBlocks limits how many blocks after a key's release are searched for votes. An interrupted handover that is
// older than this starts over, unless its new signer signs.
const maxResumeBlocks = 100

// canResumeHandover reports whether an unfinished handover is still valid. That is so in two cases:
//   - The new signer signs.
//   - The previous signer stopped at most maxResumeBlocks blocks ago, and the key has not voted since.
func canResumeHandover(ctx context.Context, s *step.Session, observed *census.Census, unfinished plan.KeyHandover) bool {
	validator := observed.Get(unfinished.Ordinal)
	if validator == nil {
		return false
	}
	if observed.SigningStreakAbove(validator.Identity.Address, unfinished.MinSigningHeight) > 0 {
		return true
	}
	blocksSinceRelease := countCommitsAbove(observed, unfinished.MinSigningHeight)
	return blocksSinceRelease <= maxResumeBlocks && precondition.HasNoRecentVotes(ctx, s, observed, validator.Identity.Address, blocksSinceRelease)
}

// countCommitsAbove returns the number of commits above a height.
func countCommitsAbove(observed *census.Census, height int64) int {
	if len(observed.Commits) == 0 {
		return 0
	}
	return max(0, int(observed.Commits[len(observed.Commits)-1].Height-height))
}

// isSameHandover reports whether an earlier plan moves the same key in the same direction.
func isSameHandover(earlier *plan.KeyHandover, current plan.KeyHandover) bool {
	return earlier != nil && earlier.Ordinal == current.Ordinal && earlier.Side == current.Side
}
