package plan

import (
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// MakeMove plans the move of a validator to another cluster. It returns an error if the downtime would halt the
// chain or get the validator jailed. This applies with a remote signer too, because its connection to the new node
// can only be checked after the old node has stopped.
func MakeMove(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, handover Moving, previous Old) (*Plan, error) {
	validator, duringMove := observed.Get(handover.Ordinal), observed.Power
	if changesCluster := observed.Units.Order.Cluster(handover.Ordinal) != handover.To; changesCluster && observed.Voting(*validator) {
		if err := refuseDowntime(vnet, observed, validator, previous.MayMiss, handoverBlocks(vnet, observed), "a move"); err != nil {
			return nil, err
		}
		if !previous.Remote && observed.Alive(validator.Identity.Address) {
			duringMove.Live -= validator.Power()
		}
	}
	p := &Plan{
		Operation: operation.Handover,
		Wanted:    observed.Running(),
		Replicas:  observed.Running(),
		Height:    observed.Height,
		Interval:  observed.Interval.Round(time.Millisecond).String(),
		Moving:    &handover,
	}
	p.addChange(observed, *validator, "move to "+handover.To, validator.Power())
	p.addBatch(observed, []census.Validator{*validator}, observed.Power, duringMove, observed.Power)
	return p, nil
}

// CheckMovePlacement returns an error if, after a move to another cluster, the chain would no longer survive the loss of
// one failure domain, as spec.safety.survive requires. before is the observed state now, and after is that state with
// the validator's new pod.
func RefusePlacement(vnet *v1alpha1.ValidatorNetwork, before, after *census.Census) error {
	if vnet.Spec.Safety.Survive == "" {
		return nil
	}
	return Membership{Network: vnet, Census: before}.refuse(after.UsualPlacement(), remedy.Text("choose another cluster"))
}

// canResumeMove reports whether a stalled move to another cluster can continue: the user has put the key into the new
// Secret, and no process signs with that key.
func mayTakeKey(observed *census.Census, validator *census.Validator) bool {
	return validator.KeySupplied && !observed.SignedLately(validator.Identity.Address)
}
