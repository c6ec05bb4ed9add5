package stake

import (
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// rule is the state of the check of spec.safety.survive. The plan cannot make it, because only the
// scheduler decides where new pods run.
type rule struct {
	operation string
	checked   bool
	refusal   error
	barred    roster.Ordinals // by the refusal; repairs continue
}

// checkRule judges all new validators together, once and before the first of them is staked. It
// returns what that still waits for.
func (q *queue) checkRule(c *census.Census) (waits []string) {
	change := plan.Membership{Network: q.network, Census: c, Operation: q.rule.operation, Wanted: q.wanted, Stake: q.power}
	if q.rule.checked || !change.Judged() {
		return nil
	}
	var newcomers roster.Ordinals
	for _, v := range change.Newcomers() {
		if newcomers = append(newcomers, v.Ordinal); v.Pod == nil || v.Pod.Spec.NodeName == "" {
			waits = append(waits, "the pod of "+c.Title(v.Ordinal)+" to be scheduled, for spec.safety.survive")
		}
	}
	if q.rule.checked = len(waits) == 0; q.rule.checked && len(newcomers) > 0 {
		if q.rule.refusal = change.RefuseStake(); q.rule.refusal != nil {
			q.rule.barred = newcomers
		}
	}
	return waits
}
