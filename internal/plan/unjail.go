package plan

import (
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// MakeUnjail plans the return of one member to the consensus set. The plan of a validator that is
// not jailed has no transaction, and only its signatures are verified.
func MakeUnjail(c *census.Census, wanted roster.Ordinals, ordinal int) (*Plan, error) {
	v, title := c.Get(ordinal), c.Title(ordinal)
	switch {
	case v == nil || !wanted.Has(ordinal):
		return nil, fault.New(fault.Refused, "%s is not a member of the network", title).Hint("list the members: %s", remedy.Status())
	case v.Elsewhere():
		return nil, fault.New(fault.Refused, "another network has the key of %s", title).
			Hint("run %s in that network", remedy.Unjail("NAME").Elsewhere())
	case v.Record.Status == chain.Tombstoned:
		return nil, refuseTombstoned(c.Units.Order, ordinal)
	case !v.Staked() && v.Record.Stakeless:
		return nil, chain.RefuseStakeless("unjail " + title)
	case !v.Staked():
		return nil, fault.New(fault.Refused, "%s is not jailed: it has no stake", title).Hint("stake it: %s", remedy.Scale(len(wanted)))
	}
	p := &Plan{
		Operation: operation.Unjail,
		Wanted:    len(wanted),
		Replicas:  c.Running(),
		Height:    c.Height,
		Interval:  c.Interval.Round(time.Millisecond).String(),
	}
	if v.Record.Status != chain.Jailed {
		p.addChange(c, *v, "none", v.Power())
		return p, nil
	}
	p.addChange(c, *v, "unjail", v.Record.Power)
	_, err := p.planJoins([]census.Validator{*v}, []int64{v.Record.Power}, c)
	return p, err
}

func refuseTombstoned(order roster.Order, ordinal int) error {
	return fault.New(fault.Refused, "%s is tombstoned: its key double-signed and can never be used again", order.Title(ordinal)).
		Hint("run: %s", remedy.Replace(order.Name(ordinal)))
}

// RefuseUnsynced returns an error unless a jailed validator's node could sign now. The chain would
// otherwise jail and slash the validator again.
func RefuseUnsynced(c *census.Census, v *census.Validator) error {
	synced, why := c.Synced(v)
	reason, problem := census.PodProblem(v.Pod, c.Taken)
	if synced && reason == "" || control.Disabled("unjail-synced") {
		return nil
	}
	if !synced {
		problem = "its node " + why
	}
	refusal := fault.New(fault.Refused, "%s is not unjailed, because the chain would jail it again", c.Title(v.Ordinal)).
		Because("%s", problem)
	if reason == census.ReasonPodCrashing { // no wait helps
		return refusal.Hint("%s and run %s, or, if its log shows damaged chain data: %s",
			remedy.FixNode.As("fix the pod"), remedy.Roll(c.Units.Order.Name(v.Ordinal)), remedy.Resync(c.Units.Order.Name(v.Ordinal)))
	}
	return refusal.Hint("wait until %s shows the node as synced, and %s; if the node makes no progress, restart it: %s",
		remedy.Status(), remedy.CommandAgain, remedy.Roll(c.Units.Order.Name(v.Ordinal)))
}

// Displacing returns the check for validators that enter a full active set, and so push others out. joining is
// their total power. Only external validators may be pushed out, and the remaining signing power must keep the
// quorum.
func Displacing(c *census.Census, joining int64) chain.Displace {
	return func(addresses []string) error {
		if err := DisplacingExternal(c)(addresses); err != nil {
			return err
		}
		var out quorum.Power
		for _, address := range addresses {
			m, _ := c.Set.Find(address)
			out.Total += m.Power
			if c.Alive(address) {
				out.Live += m.Power
			}
		}
		if rest := c.Power.Less(out); !rest.MayStake(joining) {
			return fault.New(fault.Refused, "without it, %d of %d voting power is proven to sign, which could halt the chain",
				rest.Live, rest.Total+joining).
				Hint("%s", remedy.Wait.As("wait until more validators sign"))
		}
		return nil
	}
}

// DisplacingExternal is the part of Displacing that does not depend on who signs at the time of the transaction.
func DisplacingExternal(c *census.Census) chain.Displace {
	return func(addresses []string) error {
		for _, v := range c.Validators {
			if slices.Contains(addresses, v.Identity.Address) {
				return fault.New(fault.Refused, "%s would lose its place, and Rollcall never displaces a validator of this network", c.Title(v.Ordinal)).
					Hint("%s, remove a validator first, or delegate to %s until an external validator has the lowest power",
						remedy.RaiseMaxValidators.As("raise the staking parameter max_validators"), c.Title(v.Ordinal))
			}
		}
		return nil
	}
}

// FailedJoins counts the failed operations since the last success and since the validator's pod was created.
// failed counts those that waited for its signatures without success. refused counts those that were refused
// between two batches: the validator may have joined, but its signatures were never checked.
func FailedJoins(n *v1alpha1.ValidatorNetwork, c *census.Census, v *census.Validator) (failed, refused int) {
	for _, op := range network.Operations(n) {
		switch {
		case op.Phase == v1alpha1.OperationSucceeded || v.Pod == nil || op.FinishedAt.Before(&v.Pod.CreationTimestamp):
			return failed, refused
		case op.Step == "verify-consensus" && network.FailedFor(op, c.Units.Order.Name(v.Ordinal), c.Title(v.Ordinal)):
			failed++
		case op.Step == "stake" && op.Failure != nil && op.Failure.Reason == fault.Refused.String():
			refused++
		}
	}
	return failed, refused
}

// RefuseUnfixed returns an error for unjailing a validator whose pod has failed to sign, or has a failed template,
// while a newer pod template is pending. The newer template is the likely fix, and another jailing would slash the
// stake again.
func RefuseUnfixed(n *v1alpha1.ValidatorNetwork, c *census.Census, v *census.Validator) error {
	unit := c.Units.Each[v.Ordinal]
	if unit.Old && network.Failed(n, unit.Revision) {
		return fault.New(fault.Refused, "the pod of %s has a pod template with which a validator did not sign", c.Title(v.Ordinal)).
			Hint("deploy the current template first: %s", remedy.Roll(c.Units.Order.Name(v.Ordinal)))
	}
	if failed, _ := FailedJoins(n, c, v); !unit.Old || failed == 0 {
		return nil
	}
	return fault.New(fault.Refused, "the pod of %s did not sign after it had joined, and lacks the current pod template", c.Title(v.Ordinal)).
		Hint("%s, or deploy it first: %s", remedy.FixTemplate.As("revert the template"), remedy.Roll(c.Units.Order.Name(v.Ordinal)))
}
