package membership

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/staking"
)

// checkLaterSteps predicts whether a later step of this run would fail, and returns that error now, before anything has
// changed. If the run also has urgent work (see hasUrgentWork), the function only adds a warning to the plan. The run
// then does that work, and fails when it reaches the later step.
func checkLaterSteps(
	ctx context.Context, s *step.Session, observed *census.Census, scalePlan *plan.Plan, timeouts readiness.Timeouts,
) error {
	var syncTimeout time.Duration
	if hasUnsyncedJoiner(s, observed) {
		syncTimeout = timeouts.ReadyTimeout
	}
	errorsByOrdinal := staking.Preview(ctx, s, observed, scalePlan, syncTimeout)
	err := cmp.Or(checkPodStartsAndStops(ctx, s, observed, scalePlan), fault.JoinByOrdinal(errorsByOrdinal))
	if err == nil || s.LockHold == nil || !hasUrgentWork(s, observed, scalePlan, errorsByOrdinal) { // a dry run holds no lock, and always reports the error
		return err
	}
	scalePlan.Warnings = append(scalePlan.Warnings, remedy.New("the run will fail after its other changes: %s", step.ErrorAdvice(err)))
	return nil
}

// checkPodStartsAndStops makes the scale step's checks for the pods that a plan starts and stops.
func checkPodStartsAndStops(ctx context.Context, s *step.Session, observed *census.Census, scalePlan *plan.Plan) error {
	podsBefore, podsAfter := observed.NodeStates.ExpectedValidators(), observed.NodeStates.ValidatorsAfterScaling(s.DesiredValidators)
	err := gate.CheckPlannedScaling(ctx, s, observed.NodeStates, precondition.Scaling, precondition.Start, podsAfter.Without(podsBefore))
	if err != nil || len(scalePlan.PodsToStop) == 0 {
		return err
	}
	return gate.CheckPlannedScaling(ctx, s, observed.NodeStates, precondition.Scaling, precondition.Stop, podsBefore.Without(podsAfter))
}

// hasUnsyncedJoiner reports whether the chain node of a joining validator has yet to sync.
func hasUnsyncedJoiner(s *step.Session, observed *census.Census) bool {
	return slices.ContainsFunc(plan.JoiningValidators(observed, s.DesiredValidators), func(validator census.Validator) bool {
		synced, _ := observed.IsSynced(&validator)
		return !synced
	})
}

// hasUrgentWork reports whether a run has work that must not be delayed because another validator's change is refused.
// Urgent work is any of the following:
//   - starting the missing pod of an existing validator
//   - unjailing a validator
//   - unstaking a validator that is not signing
//   - sending a transaction that was signed offline
func hasUrgentWork(s *step.Session, observed *census.Census, scalePlan *plan.Plan, errorsByOrdinal map[int]error) bool {
	if len(scalePlan.PodsToStart) > 0 && len(plan.MissingPods(s.Network, observed.NodeStates, s.DesiredValidators)) > 0 {
		return true
	}
	allNewValidatorsCanJoin := true // the operation replace unstakes only after all new validators have joined
	for _, change := range scalePlan.Changes {
		validator, txKind := observed.Get(change.Ordinal), chain.TxKind(change.Action)
		notSigning := validator.SetEntry != nil && !observed.CountsAsLive(validator.Identity.Address)
		switch {
		case errorsByOrdinal[change.Ordinal] != nil:
			allNewValidatorsCanJoin = allNewValidatorsCanJoin && txKind == chain.TxUnstake
		case txKind == chain.TxUnjail, change.Pod == s.Common.SignedTx.Validator:
			return true
		case txKind == chain.TxUnstake && notSigning && allNewValidatorsCanJoin:
			return true
		}
	}
	return false
}
