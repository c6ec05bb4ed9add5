package membership

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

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
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/pending"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// This file starts and stops validator pods for a scale-up or scale-down. A pod stops only after its validator has left the consensus set. A pod starts
// only after the double-sign check: its key must not have signed the last plan.UnsignedBlocksBeforeHandover blocks, except before a run removed it. The
// checks work on a census.

// Scale starts and stops pods until the desired validators run. doubleSignTimeout bounds the double-sign check. Once
// the pods run, the functions in finishers complete any restarts that earlier runs have left unfinished.
func Scale(
	ctx context.Context, s *step.Session, finishers pending.Finishers, timeouts readiness.Timeouts, doubleSignTimeout step.WaitLimit,
) (step.Result, error) {
	observed, err := s.TakeCensus(ctx, census.Options{DesiredValidators: s.DesiredValidators})
	if err != nil {
		return step.Result{}, err
	}
	if err := checkDirection(s, observed); err != nil {
		return step.Result{}, err
	}
	if observed.NodeStates.IsScaledExternally() {
		return step.Result{Message: "the validators' pods are managed by another tool"}, nil
	}
	podsToRun := observed.NodeStates.ValidatorsAfterScaling(s.DesiredValidators)
	if operation.Get(s.EffectiveOperation()).OnlyStakes() { // the pods of leaving validators keep running until a later step stops them
		podsToRun = podsToRun.Union(observed.NodeStates.ExpectedValidators())
	}
	if observed, err = awaitDeparture(ctx, s, observed, podsToRun); err != nil {
		return step.Result{}, err
	}
	if err := checkPodsCanStop(observed, podsToRun); err != nil {
		return step.Result{}, err
	}
	if err := checkPeersStayConnected(ctx, s, observed, podsToRun); err != nil {
		return step.Result{}, err
	}
	if observed, err = awaitSafeStart(ctx, s, observed, podsToRun, doubleSignTimeout); err != nil {
		return step.Result{}, err
	}
	changed, err := setRunningPods(ctx, s, observed, podsToRun)
	if err != nil {
		return step.Result{}, err
	}
	if !changed {
		return step.Result{Message: "already scaled to " + plan.CountNoun(len(podsToRun), "pod")}, nil
	}
	msg := describeScaling(observed, podsToRun)
	s.RecordEvent(ctx, network.EventNormal, v1alpha1.EventScaled, msg)
	if operation.Get(s.EffectiveOperation()).OnlyStakes() {
		err = finishers.FinishAfterHalt(ctx, s, timeouts)
	}
	return step.Result{Message: msg}, err
}

// describeScaling returns the step's message. It counts pods rather than validators, because a removed validator or one
// that has not joined yet might also have a pod.
func describeScaling(before *census.Census, podsToRun roster.Ordinals) string {
	previousCount := len(before.NodeStates.ExpectedValidators())
	if statefulSet := before.NodeStates.SharedStatefulSet; statefulSet != nil {
		return fmt.Sprintf("StatefulSet %s scaled from %d to %d at height %d", statefulSet.Name, previousCount, len(podsToRun), before.Height)
	}
	return fmt.Sprintf("scaled to %d validator pods at height %d, from %d", len(podsToRun), before.Height, previousCount)
}

// checkDirection returns an error if the number of pods has moved past the desired count since the plan, so that a
// scale-up would have to stop pods, or a scale-down to start them. The operation replace has both parts: it first
// scales up, and then down.
func checkDirection(s *step.Session, observed *census.Census) error {
	err := plan.CheckScaleDirection(string(s.EffectiveOperation()), observed, s.DesiredValidators)
	switch {
	case err == nil || s.EffectiveOperation() == s.Common.Operation:
		return err
	case operation.Get(s.EffectiveOperation()).OnlyStakes(): // a later step of the replacement stops the surplus pods
		return nil
	}
	return fault.New(fault.Config, "%s needs %d running validators, but only %d are running", s.Common.Operation, len(s.DesiredValidators),
		observed.CurrentValidatorCount()).
		WithAdvice("start the missing pods: %s", remedy.Scale(len(s.DesiredValidators)))
}

// StartPods starts the missing pods of the desired validators, with the double-sign check of Scale. It stops no pod.
func StartPods(ctx context.Context, s *step.Session, doubleSignTimeout step.WaitLimit) error {
	observed, err := s.TakeCensus(ctx, census.Options{DesiredValidators: s.DesiredValidators})
	if err != nil {
		return err
	}
	podsToRun := observed.NodeStates.ValidatorsAfterScaling(s.DesiredValidators).Union(observed.NodeStates.ExpectedValidators())
	if observed, err = awaitSafeStart(ctx, s, observed, podsToRun, doubleSignTimeout); err != nil {
		return err
	}
	_, err = setRunningPods(ctx, s, observed, podsToRun)
	return err
}

// setRunningPods makes exactly the given pods run. It reads the ValidatorNetwork again, because a user might have
// declared a chain upgrade since the plan, and written its image to the pod templates. No pod must start with that
// image before the upgrade's height.
func setRunningPods(ctx context.Context, s *step.Session, observed *census.Census, podsToRun roster.Ordinals) (changed bool, err error) {
	vnet, err := s.Store.Get(ctx)
	if err != nil {
		return false, err
	}
	if err := plan.CheckStatefulSetsMayStart(vnet, observed.NodeStates, podsToRun); err != nil {
		return false, err
	}
	if err := gate.DeleteSurplusPods(ctx, s, observed, observed.NodeStates.ExpectedValidators().Without(podsToRun)); err != nil {
		return false, err
	}
	return gate.Scale(ctx, s, observed.NodeStates, podsToRun)
}

// checkPodsCanStop returns an error if a pod outside podsToRun belongs to a validator that is in the consensus set or
// still staked.
func checkPodsCanStop(observed *census.Census, podsToRun roster.Ordinals) error {
	var inSet, staked []string
	for _, validator := range observed.Validators {
		if podsToRun.Has(validator.Ordinal) || !observed.NodeStates.ByOrdinal[validator.Ordinal].ExpectsPod {
			continue
		}
		// The status might record that the validator's key is in another ValidatorNetwork, although the node here signs
		// with it. Suppose that the user has put the key into the Secret to move it here, and the pod restarts before
		// the handover operation has approved the key. The node then loads the key, and the status does not show that.
		if validator.HasMovedKey() && validator.Node != nil && validator.Node.Address != validator.Identity.Address {
			if _, keyIsInSet := observed.ConsensusSet.Find(validator.Node.Address); keyIsInSet {
				return fault.New(fault.Refused, "%s is not stopped, because its node runs with key %s of the consensus set",
					observed.DisplayName(validator.Ordinal), validator.Node.Address).
					WithAdvice("if the source network still signs, %s and delete the pod now; otherwise finish the move: %s",
						remedy.UseTemporaryKey.WithText("restore the temporary key in the Secret"),
						remedy.Handover(observed.NodeStates.Layout.Name(validator.Ordinal)).WithParameter(operation.ParamSide, "in").
							WithParameter(operation.ParamMinSigningHeight, "HEIGHT"))
			}
		}
		switch status := validator.StakingRecord.Status; {
		case validator.SetEntry != nil:
			inSet = append(inSet, fmt.Sprintf("%s (power %d)", observed.DisplayName(validator.Ordinal), validator.SetEntry.Power))
		case status == chain.Bonded || status == chain.Waiting: // the validator could enter the set with the next block
			staked = append(staked, fmt.Sprintf("%s (%s)", observed.DisplayName(validator.Ordinal), status))
		}
	}
	if len(inSet) == 0 && len(staked) == 0 {
		return nil
	}
	reason := "they are still in the consensus set: " + strings.Join(inSet, ", ")
	if len(inSet) == 0 {
		reason = "they are still staked: " + strings.Join(staked, ", ")
	}
	return fault.New(fault.Refused, "cannot stop validator pods at height %d, because %s; %s", observed.Height, reason, observed.Power).
		WithAdvice("unstake them first with a scale-down: %s", remedy.ScaleN())
}

// checkPeersStayConnected returns an error if a remaining validator reaches its peers only through a pod that would be
// stopped.
func checkPeersStayConnected(ctx context.Context, s *step.Session, observed *census.Census, podsToRun roster.Ordinals) error {
	leaving := observed.NodeStates.ExpectedValidators().Without(podsToRun)
	if len(leaving) == 0 {
		return nil
	}
	s.ReadMesh(ctx, observed)
	return plan.CheckRemovalConnectivity(observed, leaving)
}

// awaitSafeStart waits until the new pods can start without double-signing. It returns the census of its last poll.
func awaitSafeStart(
	ctx context.Context, s *step.Session, observed *census.Census, podsToRun roster.Ordinals, timeout step.WaitLimit,
) (*census.Census, error) {
	history, initialHeight := pollHistory{podGoneHeights: map[int]int64{}}, observed.Height
	err := s.WaitOnBlocks(ctx, "the double-sign check of new pods",
		timeout, time.Second, func(ctx context.Context, blockMonitor *step.BlockMonitor) (_ step.PollResult, err error) {
			if observed == nil {
				if observed, err = s.TakeCensus(ctx, census.Options{DesiredValidators: s.DesiredValidators}); err != nil {
					return step.PollResult{}, err
				}
			}
			history.chainAdvanced = observed.Height > initialHeight || blockMonitor.BlockCount() > 0
			history.halted = blockMonitor.IsHaltSuspected()
			waitingFor, err := checkPodsCanStart(ctx, s, observed, podsToRun, history)
			if waitingFor == "" && err == nil {
				return step.Done(), nil
			}
			observed = nil // the next poll takes a new census
			return step.Waiting(waitingFor), err
		})
	return observed, err
}

// pollHistory holds what the earlier polls of the double-sign check have observed.
type pollHistory struct {
	chainAdvanced bool // the chain has produced a block since the first poll
	halted        bool // the chain seems to be halted
	// podGoneHeights holds the height at which each validator was first seen without a pod, by ordinal.
	podGoneHeights map[int]int64
}

// blocksUntilSafeStart returns the number of blocks until a signature is plan.UnsignedBlocksBeforeHandover blocks old.
func blocksUntilSafeStart(signedHeight, currentHeight int64) int {
	return int(signedHeight + plan.UnsignedBlocksBeforeHandover - currentHeight)
}

// checkPodsCanStart returns an error if a pod would start with a key that is signing elsewhere. Otherwise it describes
// what a validator without a pod must still wait for, or returns an empty string if all pods may start. On a halted
// chain the pods may start at once: no key signs, and the chain needs the validators to resume.
func checkPodsCanStart(
	ctx context.Context, s *step.Session, observed *census.Census, podsToRun roster.Ordinals, history pollHistory,
) (waitingFor string, err error) {
	var starting []census.Validator
	for _, validator := range observed.Validators {
		if validator.HasMovedKey() && network.RosterEntryOf(s.Network, validator.Ordinal).RemoteSigner {
			continue // its key has moved to another network, and its pod gets no private key
		}
		// Consider the pods that are to be started. Skip a surplus pod that the StatefulSet controller has not deleted
		// yet: it simply keeps running, so no new process starts.
		if podsToRun.Has(validator.Ordinal) && !observed.NodeStates.ByOrdinal[validator.Ordinal].ExpectsPod &&
			!observed.NodeStates.IsScaleDownBlocked(validator.Ordinal) {
			if validator.Pod != nil {
				return fmt.Sprintf("the old pod of %s to terminate, so that no second process starts with its key",
					observed.DisplayName(validator.Ordinal)), nil
			}
			if history.podGoneHeights[validator.Ordinal] == 0 {
				history.podGoneHeights[validator.Ordinal] = observed.Height
			}
			starting = append(starting, validator)
		}
	}
	if len(starting) == 0 {
		return "", nil
	}
	if len(observed.Commits) == 0 {
		return "", fault.New(fault.Transient, "the chain has no commit yet to check for signatures").
			WithAdvice("%s after the chain has produced a few blocks", remedy.RunCommandAgain)
	}
	lastHeight := observed.Commits[len(observed.Commits)-1].Height
	commits, err := s.ReadRecentCommits(ctx, observed, lastHeight, plan.UnsignedBlocksBeforeHandover)
	if err != nil {
		return "", err
	}
	if commitCount := int64(len(commits)); commitCount < min(plan.UnsignedBlocksBeforeHandover, lastHeight) && !history.halted {
		return fmt.Sprintf("%d blocks to check for signatures: the nodes have %d, starting at height %d%s",
			plan.UnsignedBlocksBeforeHandover, commitCount, lastHeight-commitCount+1,
			observed.WaitEstimateSuffix(int(plan.UnsignedBlocksBeforeHandover-commitCount))), nil
	}
	return checkRecentVotes(s.Network, observed, starting, commits, history)
}

// checkRecentVotes searches the recent commits for votes of the starting validators. Its results have the same meaning
// as those of checkPodsCanStart.
func checkRecentVotes(
	vnet *v1alpha1.ValidatorNetwork, observed *census.Census, starting []census.Validator, commits []chain.Commit, history pollHistory,
) (waitingFor string, err error) {
	lastHeight := observed.Commits[len(observed.Commits)-1].Height
	startsMember := slices.ContainsFunc(starting, func(validator census.Validator) bool { return validator.SetEntry != nil })
	for _, validator := range starting {
		displayName := observed.DisplayName(validator.Ordinal)
		for _, commit := range slices.Backward(commits) {
			if !commit.Voted(validator.Identity.Address) {
				continue
			}
			switch podGoneHeight := history.podGoneHeights[validator.Ordinal]; {
			case history.halted && startsMember:
				// The pod may start, because no other process can sign on a halted chain. That includes a validator that has left the
				// set, because the member that the chain needs starts together with it.
			case validator.SetEntry == nil && commit.Height < removalHeight(vnet, observed.NodeStates.Layout.Name(validator.Ordinal)):
				// A run has since proven that the key left the set, and that its pod is gone. The key has not voted again.
			case validator.SetEntry == nil: // the validator signed while it was in the set, and cannot sign now
				return fmt.Sprintf("the key of %s to sign nothing for %d blocks: it signed block %d of %d%s",
					displayName, plan.UnsignedBlocksBeforeHandover, commit.Height, lastHeight,
					observed.WaitEstimateSuffix(blocksUntilSafeStart(commit.Height, lastHeight))), nil
			case !history.chainAdvanced:
				return fmt.Sprintf("a block after height %d; without one, the chain is halted and %s may start", observed.Height, displayName), nil
			case commit.Height <= podGoneHeight+plan.MaxLateSignatureBlocks: // the vote came from the validator's own pod, before it stopped
				return fmt.Sprintf("the key of %s to sign nothing for %d blocks: it signed block %d of %d; its pod has been gone since block %d%s",
					displayName, plan.UnsignedBlocksBeforeHandover, commit.Height, lastHeight, podGoneHeight,
					observed.WaitEstimateSuffix(blocksUntilSafeStart(commit.Height, lastHeight))), nil
			default:
				return "", fault.New(fault.Refused, "the key %s of %s signed block %d, although %s is not running here: starting it would double-sign",
					validator.Identity.Address, displayName, commit.Height, displayName).
					WithAdvice("%s, wait %d blocks, and %s", remedy.StopSigner.WithText("stop the other process that uses the key"),
						plan.UnsignedBlocksBeforeHandover, remedy.RunCommandAgain)
			}
		}
	}
	return "", nil
}
