package membership

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/recovery"
)

// doubleSignCheckTimeout bounds the double-sign check: before a pod starts, its key must not have signed for a number
// of blocks. The value equals the scale step's default for that wait.
var doubleSignCheckTimeout = step.WaitLimit{Blocks: 30, MinDuration: 2 * time.Minute}

// RestoresMissingPods reports whether a run is what starts the missing pods of staked validators: a scale-up, or the repair of a
// scale-down whose pods a user has removed first.
func RestoresMissingPods(s *step.Session) bool {
	return operation.Get(s.Common.Operation).OnlyStakes() || finishesScaleDown(s)
}

// StartPodsWithUnchangedKeys starts the missing pods of the validators whose Secrets still hold the keys recorded in the status.
// It is called when such a run is refused, for example because of another validator's key. The missing pods should
// start anyway: the chain might need them for its quorum, and would jail their validators.
func StartPodsWithUnchangedKeys(ctx context.Context, s *step.Session, workloads *workload.NodeStates) error {
	missing := missingWithRecordedKeys(ctx, s, workloads)
	if len(missing) == 0 {
		return nil
	}
	if err := workload.CheckNotOperatorOwned(workloads.SharedStatefulSet); err != nil {
		return err
	}
	observed, err := s.TakeCensus(ctx, census.Options{DesiredValidators: s.DesiredValidators})
	switch {
	case errors.Is(err, census.ErrNoConsensusData) && fault.HasCode(err, fault.Transient):
		// No chain node responds, so recent signatures cannot be checked. The pods may start only if the chain is
		// provably halted.
		err = recovery.RequireHalt(ctx, s)
		if err == nil {
			workloads, err = s.Workload.List(ctx)
			observed = &census.Census{NodeStates: workloads}
		}
	case err == nil:
		observed, err = awaitSafeStart(ctx, s, observed, missing.Union(workloads.ExpectedValidators()), doubleSignCheckTimeout)
	}
	if err != nil {
		return err
	}
	// The double-sign check has covered only the pods and keys that were missing when it began. Fail if another pod was
	// stopped during the wait, or if a Secret has changed, because a pod would then start with an unchecked key.
	podWasStopped := len(workloads.ExpectedValidators().Without(observed.NodeStates.ExpectedValidators())) > 0
	if podWasStopped || !slices.Equal(missing, missingWithRecordedKeys(ctx, s, observed.NodeStates)) {
		return fault.New(fault.Transient, "the pods or the Secrets have changed during the double-sign check")
	}
	changed, err := setRunningPods(ctx, s, observed, missing.Union(observed.NodeStates.ExpectedValidators()))
	if changed && err == nil {
		s.RecordEvent(ctx, network.EventNormal, v1alpha1.EventScaled, "started the missing members "+strings.Join(s.Layout.Names(missing), ", "))
	}
	return err
}

// missingWithRecordedKeys returns the missing pods that would start with their recorded keys. A StatefulSet that
// several validators share cannot skip an ordinal, so the list then ends at the first pod that must not start.
func missingWithRecordedKeys(ctx context.Context, s *step.Session, workloads *workload.NodeStates) (pods roster.Ordinals) {
	for _, ordinal := range plan.MissingPods(s.Network, workloads, s.DesiredValidators) {
		entry := network.RosterEntryOf(s.Network, ordinal)
		// An unfinished change of the key or of the chain data might have stopped the pod on purpose. KeepsRevision is
		// true for exactly those changes.
		canStart := entry != nil && !transition.TraitsOf(entry.Transition).KeepsRevision()
		if canStart && precondition.CheckAndRecordKeyFromStatus(ctx, s, workloads, ordinal, &v1alpha1.Transition{}) == nil {
			pods = append(pods, ordinal)
		} else if workloads.SharedStatefulSet != nil {
			break
		}
	}
	return pods
}
