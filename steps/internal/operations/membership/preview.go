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

// preview refuses a plan with the error that a later step would return. A run that has urgent work only
// warns, and fails in that step.
func preview(ctx context.Context, s *step.Session, c *census.Census, p *plan.Plan, patience readiness.Patience) error {
	var sync time.Duration
	if awaitsSync(s, c) {
		sync = patience.ReadyTimeout
	}
	refused := staking.Preview(ctx, s, c, p, sync)
	err := cmp.Or(admitPods(ctx, s, c, p), fault.ByOrdinal(refused))
	if err == nil || s.Held == nil || !isUrgent(s, c, p, refused) {
		return err
	}
	p.Warnings = append(p.Warnings, remedy.New("the run will fail after its other changes: %s", step.Advice(err)))
	return nil
}

// admitPods makes the checks of the step scale for the pods that a plan starts and stops.
func admitPods(ctx context.Context, s *step.Session, c *census.Census, p *plan.Plan) error {
	asked, after := c.Units.Asked(), c.Units.After(s.Wanted)
	if err := gate.AdmitPlanned(ctx, s, c.Units, admission.Scaling, admission.Start, after.Without(asked)); err != nil || len(p.Removed) == 0 {
		return err
	}
	return gate.AdmitPlanned(ctx, s, c.Units, admission.Scaling, admission.Stop, asked.Without(after))
}

// awaitsSync reports whether a node must sync before its validator joins.
func awaitsSync(s *step.Session, c *census.Census) bool {
	return slices.ContainsFunc(plan.Joining(c, s.Wanted), func(v census.Validator) bool {
		synced, _ := c.Synced(&v)
		return !synced
	})
}

// isUrgent reports whether a run has work that another validator's refusal must not delay: it starts the missing pod
// of a member, unjails a member, takes a silent validator out of the set, or sends a transaction that was signed offline.
func isUrgent(s *step.Session, c *census.Census, p *plan.Plan, refused map[int]error) bool {
	if len(p.Added) > 0 && len(plan.MissingPods(s.Network, c.Units, s.Wanted)) > 0 {
		return true
	}
	allJoin := true // a replacement unstakes no validator otherwise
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
