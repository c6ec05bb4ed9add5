package stake

import (
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// survivalCheck is the state of the check of spec.safety.survive, which requires that the chain survives the loss of
// a Kubernetes node, zone or cluster. The plan step cannot make this check, because the new pods are not scheduled
// yet.
type survivalCheck struct {
	operation string
	checked   bool
	refusal   error
	barred    roster.Ordinals // the new validators that the refusal keeps from being staked
}

// checkSurvival checks all new validators together, once, before the first of them is staked. It returns what the
// check still waits for.
func (q *queue) checkSurvival(c *census.Census) (waits []string) {
	change := plan.Membership{Network: q.network, Census: c, Operation: q.survivalCheck.operation, Wanted: q.wanted, Stake: q.power}
	if q.survivalCheck.checked || !change.Judged() {
		return nil
	}
	var newcomers roster.Ordinals
	for _, v := range change.Newcomers() {
		newcomers = append(newcomers, v.Ordinal)
		if v.Pod == nil || v.Pod.Spec.NodeName == "" {
			waits = append(waits, "the pod of "+c.Title(v.Ordinal)+" to be scheduled, for spec.safety.survive")
		}
	}
	q.survivalCheck.checked = len(waits) == 0
	if q.survivalCheck.checked && len(newcomers) > 0 {
		q.survivalCheck.refusal = change.RefuseStake()
		if q.survivalCheck.refusal != nil {
			q.survivalCheck.barred = newcomers
		}
	}
	return waits
}
