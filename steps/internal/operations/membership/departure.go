package membership

import (
	"context"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// departureTimeout limits the wait for a withdrawn stake to leave the consensus set, which normally takes three blocks.
var departureTimeout = step.WaitLimit{Blocks: 20, MinDuration: 3 * time.Minute}

// awaitDeparture waits until a block has been committed without the unstaked validators whose pods are to stop. It returns
// the census of its last poll. A validator that still has a stake is not waited for: checkPodsCanStop refuses it.
func awaitDeparture(ctx context.Context, s *step.Session, observed *census.Census, podsToRun roster.Ordinals) (*census.Census, error) {
	if len(departingValidators(observed, podsToRun)) == 0 {
		return observed, nil
	}
	err := s.WaitOnBlocks(ctx, "the departing validators to leave the consensus set", departureTimeout, time.Second,
		func(ctx context.Context, blockMonitor *step.BlockMonitor) (step.PollResult, error) {
			// A chain that produces blocks only for transactions shows a departure only in the set of its next block.
			latest, err := s.TakeCensus(ctx, census.Options{DesiredValidators: s.DesiredValidators, UseNextBlockSet: blockMonitor.IsIdle()})
			if err != nil {
				return step.PollResult{}, err
			}
			observed = latest
			departing := departingValidators(observed, podsToRun)
			return step.DoneIf(len(departing) == 0, fault.JoinNames(departing)), nil
		})
	return observed, err
}

// departingValidators names the unstaked validators outside podsToRun that have a pod, and that the newest commit still counts.
func departingValidators(observed *census.Census, podsToRun roster.Ordinals) (names []string) {
	for _, validator := range observed.Validators {
		if podsToRun.Has(validator.Ordinal) || !observed.NodeStates.ByOrdinal[validator.Ordinal].ExpectsPod ||
			validator.IsStaked() || validator.HasMovedKey() {
			continue
		}
		isInLastCommit := len(observed.Commits) > 0 && observed.CommitsOutsideSet(validator.Identity.Address) == 0
		if validator.SetEntry != nil || isInLastCommit && !observed.UsesNextBlockSet {
			names = append(names, observed.DisplayName(validator.Ordinal))
		}
	}
	return names
}

// removalHeight returns the height at which a run has last removed a validator and seen its pod gone; 0 if none is recorded.
func removalHeight(n *v1alpha1.ValidatorNetwork, name string) int64 {
	for _, op := range network.OperationsNewestFirst(n) {
		if op.Phase == v1alpha1.OperationSucceeded && slices.Contains(op.Changed, name) {
			if recorded := operation.Get(operation.Name(op.Type)); recorded.ScalesDown() || recorded.Removes() {
				return op.Height
			}
			break
		}
	}
	return 0
}
