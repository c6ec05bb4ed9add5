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
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/staking"
)

// checkLaterSteps predicts whether a later step of this run would fail, and returns that error now, before anything has
// changed. If the run also has urgent work, the function only adds a warning to the plan. The run then does that work,
// and fails when it reaches the later step.
func preview(
	ctx context.Context, s *step.Session, observed *census.Census, scalePlan *plan.Plan, timeouts readiness.Patience,
) error {
	var syncTimeout time.Duration
	if awaitsSync(s, observed) {
		syncTimeout = timeouts.ReadyTimeout
	}
	errorsByOrdinal := staking.Preview(ctx, s, observed, scalePlan, syncTimeout)
	err := cmp.Or(admitPods(ctx, s, observed, scalePlan), fault.ByOrdinal(errorsByOrdinal))
	if err == nil || s.Held == nil || !isUrgent(s, observed, scalePlan, errorsByOrdinal) { // a dry run holds no lock, and always reports the error
		return err
	}
	scalePlan.Warnings = append(scalePlan.Warnings, remedy.New("the run will fail after its other changes: %s", step.Advice(err)))
	return nil
}

// checkPodStartsAndStops makes the scale step's checks for the pods that a plan starts and stops.
func admitPods(ctx context.Context, s *step.Session, observed *census.Census, scalePlan *plan.Plan) error {
	podsBefore, podsAfter := observed.Units.Asked(), observed.Units.After(s.Wanted)
	err := gate.AdmitPlanned(ctx, s, observed.Units, admission.Scaling, admission.Start, podsAfter.Without(podsBefore))
	if err != nil || len(scalePlan.Removed) == 0 {
		return err
	}
	return gate.AdmitPlanned(ctx, s, observed.Units, admission.Scaling, admission.Stop, podsBefore.Without(podsAfter))
}

// hasUnsyncedJoiner reports whether the chain node of a joining validator has yet to sync.
func awaitsSync(s *step.Session, observed *census.Census) bool {
	return slices.ContainsFunc(plan.Joining(observed, s.Wanted), func(validator census.Validator) bool {
		synced, _ := observed.Synced(&validator)
		return !synced
	})
}

// hasUrgentWork reports whether a run has work that must not be delayed because another validator's change is refused.
// Such a run starts the missing pod of an existing validator, unjails a validator, unstakes a validator that is not
// signing, or sends a transaction that was signed offline.
func isUrgent(s *step.Session, observed *census.Census, scalePlan *plan.Plan, errorsByOrdinal map[int]error) bool {
	if len(scalePlan.Added) > 0 && len(plan.MissingPods(s.Network, observed.Units, s.Wanted)) > 0 {
		return true
	}
	allNewValidatorsCanJoin := true // a replacement unstakes only after all new validators have joined
	for _, change := range scalePlan.Changes {
		validator, effect := observed.Get(change.Ordinal), chain.Effect(change.Transaction)
		notSigning := validator.Member != nil && !observed.Alive(validator.Identity.Address)
		switch {
		case errorsByOrdinal[change.Ordinal] != nil:
			allNewValidatorsCanJoin = allNewValidatorsCanJoin && effect == chain.Unstake
		case effect == chain.Unjail, change.Pod == s.Common.SignedTx.Validator:
			return true
		case effect == chain.Unstake && notSigning && allNewValidatorsCanJoin:
			return true
		}
	}
	return false
}
