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

// preview refuses a plan with the error that a later step would return. If the run has urgent work, preview only
// adds a warning, and the run fails when it reaches that step.
func preview(ctx context.Context, s *step.Session, c *census.Census, p *plan.Plan, patience readiness.Patience) error {
	var syncTimeout time.Duration
	if awaitsSync(s, c) {
		syncTimeout = patience.ReadyTimeout
	}
	refused := staking.Preview(ctx, s, c, p, syncTimeout)
	err := cmp.Or(admitPods(ctx, s, c, p), fault.ByOrdinal(refused))
	if err == nil || s.Held == nil || !isUrgent(s, c, p, refused) {
		return err
	}
	p.Warnings = append(p.Warnings, remedy.New("the run will fail after its other changes: %s", step.Advice(err)))
	return nil
}

// admitPods makes the checks of the step scale for the pods that a plan starts and stops.
func admitPods(ctx context.Context, s *step.Session, c *census.Census, p *plan.Plan) error {
	current, after := c.Units.Asked(), c.Units.After(s.Wanted)
	err := gate.AdmitPlanned(ctx, s, c.Units, admission.Scaling, admission.Start, after.Without(current))
	if err != nil || len(p.Removed) == 0 {
		return err
	}
	return gate.AdmitPlanned(ctx, s, c.Units, admission.Scaling, admission.Stop, current.Without(after))
}

// awaitsSync reports whether a node must sync before its validator joins.
func awaitsSync(s *step.Session, c *census.Census) bool {
	return slices.ContainsFunc(plan.Joining(c, s.Wanted), func(v census.Validator) bool {
		synced, _ := c.Synced(&v)
		return !synced
	})
}

// isUrgent reports whether a run has work that must not be delayed because another validator's change is refused.
// Such a run starts the missing pod of an existing validator, unjails a validator, unstakes a validator that is not
// signing, or sends a transaction that was signed offline.
func isUrgent(s *step.Session, c *census.Census, p *plan.Plan, refused map[int]error) bool {
	if len(p.Added) > 0 && len(plan.MissingPods(s.Network, c.Units, s.Wanted)) > 0 {
		return true
	}
	allJoin := true // a replacement unstakes validators only after all new ones have joined
	for _, change := range p.Changes {
		v, effect := c.Get(change.Ordinal), chain.Effect(change.Transaction)
		silent := v.Member != nil && !c.Alive(v.Identity.Address)
		switch {
		case refused[change.Ordinal] != nil:
			allJoin = allJoin && effect == chain.Unstake
		case effect == chain.Unjail, change.Pod == s.Common.SignedTx.Validator:
			return true
		case effect == chain.Unstake && silent && allJoin:
			return true
		}
	}
	return false
}
