package roll

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// admitRestarts refuses a rolling restart shortly before an upgrade, and any restart that fails the safety checks of
// package gate. It returns the transitions (the status records of the restarts) that the run would write now, by
// ordinal.
func admitRestarts(
	ctx context.Context, s *step.Session, c *census.Census, r plan.Rolling, change plan.HaltHeightChange,
) (map[int]*v1alpha1.Transition, error) {
	remaining := r.Left(c)
	if len(remaining) == 0 {
		return nil, nil
	}
	planned, err := upgrade.RefuseNear(ctx, s, c)
	if fault.Is(err, fault.Refused) && len(change.Pods) > 0 && planned.Height == change.Height {
		err = nil // that upgrade needs this roll first
	}
	if err != nil {
		return nil, err
	}
	if err := refuseFailedMigration(s, c, r, remaining); err != nil {
		return nil, err
	}
	var checks []func() error
	var mutex sync.Mutex
	transitions := map[int]*v1alpha1.Transition{}
	for _, o := range slices.DeleteFunc(remaining, func(o int) bool { return c.Get(o) == nil }) {
		checks = append(checks, func() error {
			t, err := gate.PlanRestart(ctx, s, c, *c.Get(o), gate.Intent{Fresh: r.Fresh, NoRollback: r.NoRollback, Planned: planned})
			mutex.Lock()
			defer mutex.Unlock()
			transitions[o] = t
			return err
		})
	}
	return transitions, s.Overlap(checks...)
}

// refuseFailedMigration refuses to retry an irreversible pod template without --no-rollback, after it has failed in
// a StatefulSet. If the flag of the first request still counted, each retry would break another validator.
func refuseFailedMigration(s *step.Session, c *census.Census, r plan.Rolling, remaining roster.Ordinals) error {
	facts := rollout.Of(s.Network, c.Units)
	for _, o := range remaining {
		failedIrreversibly := r.Fresh && !r.NoRollback &&
			facts.Irreversible(o) && facts.FailedBefore(o)
		if failedIrreversibly && facts.Base(o) != c.Units.Each[o].Template {
			return fault.New(fault.Refused, "a validator did not sign with the pod template, which was requested with --no-rollback").
				Hint("%s, then run: %s; to try the same template again without a rollback, run: %s",
					remedy.FixTemplate.As("fix the pod template"), remedy.Roll(s.Common.Names...),
					remedy.Roll(s.Common.Names...).With(operation.ParamNoRollback, true))
		}
	}
	return nil
}

// preview adds warnings to a plan, and the time for which each new pod must stay ready. In a dry run it also makes
// the checks that a real run makes right before its first restart.
func preview(
	ctx context.Context, pace *pace, g *restart.Runner, c *census.Census, p *plan.Plan, transitions map[int]*v1alpha1.Transition,
) error {
	s := pace.s
	if s.Common.Resume || len(p.Changes) == 0 {
		return nil
	}
	var restarts []restartcheck.Restart
	for _, o := range slices.Sorted(maps.Keys(transitions)) {
		restarts = append(restarts, gate.RestartOf(o, transitions[o]))
	}
	p.Warnings = append(p.Warnings, s.Checks(c.Units).Warnings(ctx, restarts, restartcheck.Liveness, restartcheck.Digests)...)
	if !p.Rolling.NoRollback && slices.ContainsFunc(slices.Collect(maps.Values(transitions)), network.Migrates) {
		p.Warnings = append(p.Warnings, remedy.Text("the pod template was requested with --no-rollback before, so this roll does not roll it back either"))
	}
	if adapters.ConsensusOnly(s.Network.Spec.Chain) {
		p.Warnings = append(p.Warnings, remedy.Text(adapters.NoJailDeadline))
	}
	first := p.Changes[0].Ordinal
	t := transitions[first]
	if t == nil || c.Halted() {
		return nil
	}
	if err := pace.preview(ctx, c, p, transitions); err != nil || s.Held != nil {
		return err
	}
	if err := g.PreviewJailRisk(ctx, c, *c.Get(first), t); err != nil {
		return err
	}
	unchecked, err := gate.PlanImages(ctx, s, c, restarts...)
	if !s.HasRunAccount() { // the plugin prints no log
		p.Warnings = append(p.Warnings, unchecked...)
	}
	return err
}
