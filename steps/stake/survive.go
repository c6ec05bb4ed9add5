package stake

import (
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// survivalCheck holds the progress of the stake step's check of spec.safety.survive. That field requires that the chain
// keeps its quorum after the loss of one Kubernetes node, zone or cluster. The check is made just before staking. The
// earlier plan step cannot make it, because the new pods are not scheduled yet at that time.
type survivalCheck struct {
	operation       string          // the name of the running operation
	checked         bool            // the check has been made
	violation       error           // why the new validators would violate spec.safety.survive; nil if they would not
	blockedOrdinals roster.Ordinals // the new validators that must not be staked because of the violation
}

// checkSurvival checks spec.safety.survive for all new validators together, once, before the first of them is staked.
// The check needs all of their pods to be scheduled. Until then, the function returns a description of each pod that it
// waits for.
func (q *stakingQueue) checkSurvival(observed *census.Census) (waits []string) {
	change := plan.SetChange{Network: q.network, Census: observed, Operation: q.survivalCheck.operation, Desired: q.desired, StakePower: q.powerPerStake}
	if q.survivalCheck.checked || !change.IsSubjectToRule() { // already checked, or the check does not apply to this change
		return nil
	}
	var newcomers roster.Ordinals
	for _, validator := range change.Newcomers() {
		newcomers = append(newcomers, validator.Ordinal)
		if validator.Pod == nil || validator.Pod.Spec.NodeName == "" {
			waits = append(waits, "the pod of "+observed.DisplayName(validator.Ordinal)+" to be scheduled, for spec.safety.survive")
		}
	}
	q.survivalCheck.checked = len(waits) == 0
	if q.survivalCheck.checked && len(newcomers) > 0 {
		q.survivalCheck.violation = change.CheckBeforeStaking()
		if q.survivalCheck.violation != nil {
			q.survivalCheck.blockedOrdinals = newcomers
		}
	}
	return waits
}
