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
func MakeMove(n *v1alpha1.ValidatorNetwork, c *census.Census, m Moving, old Old) (*Plan, error) {
	v, after := c.Get(m.Ordinal), c.Power
	if stops := c.Units.Order.Cluster(m.Ordinal) != m.To; stops && c.Voting(*v) {
		if err := refuseDowntime(n, c, v, old.MayMiss, handoverBlocks(n, c), "a move"); err != nil {
			return nil, err
		}
		if !old.Remote && c.Alive(v.Identity.Address) {
			after.Live -= v.Power()
		}
	}
	p := &Plan{
		Operation: operation.Handover,
		Wanted:    c.Running(),
		Replicas:  c.Running(),
		Height:    c.Height,
		Interval:  c.Interval.Round(time.Millisecond).String(),
		Moving:    &m,
	}
	p.addChange(c, *v, "move to "+m.To, v.Power())
	p.addBatch(c, []census.Validator{*v}, c.Power, after, c.Power)
	return p, nil
}

// RefusePlacement refuses a move that breaks spec.safety.survive. after has the validator's new pod.
func RefusePlacement(n *v1alpha1.ValidatorNetwork, before, after *census.Census) error {
	if n.Spec.Safety.Survive == "" {
		return nil
	}
	return Membership{Network: n, Census: before}.refuse(after.UsualPlacement(), remedy.Text("choose another cluster"))
}

// mayTakeKey reports whether a stalled move can continue: its Secret now has the key, and no process signs with
// that key.
func mayTakeKey(c *census.Census, v *census.Validator) bool {
	return v.KeySupplied && !c.SignedLately(v.Identity.Address)
}
