package plan

import (
	"fmt"
	"math/big"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/domains"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Membership checks a change of the validator set against spec.safety.survive, which requires the chain to survive
// the loss of one failure domain. Only the end state is checked. Growing from four validators in four zones to
// eight passes through five, which would violate the rule.
type Membership struct {
	Network   *v1alpha1.ValidatorNetwork
	Census    *census.Census
	Operation string
	Wanted    roster.Ordinals
	// Stake is the voting power of one new stake.
	Stake int64
}

// Newcomers returns the joining validators, except those that return after a failure.
func (m Membership) Newcomers() []census.Validator {
	return slices.DeleteFunc(m.joining(), m.returns)
}

func (m Membership) joining() []census.Validator {
	if operation.Of(m.Operation).OnlyUnstakes() {
		return nil
	}
	return Joining(m.Census, m.Wanted)
}

// returns reports whether a joining validator has left the set without a request.
func (m Membership) returns(v census.Validator) bool {
	return v.Record.Status == chain.Jailed || slices.ContainsFunc(m.Network.Status.Roster, func(e v1alpha1.RosterEntry) bool {
		return int(e.Ordinal) == v.Ordinal && e.JoinedHeight > 0 && e.LeftHeight == 0
	})
}

// After returns the consensus set once the joining validators sign and the leaving ones have left.
func (m Membership) After() domains.Set {
	c := m.Census
	set, zones := c.UsualPlacement(), c.Zones()
	leaves := map[string]bool{}
	for _, v := range Leaving(c, m.Wanted) {
		leaves[c.Units.Order.Name(v.Ordinal)] = true
	}
	set.Holders = slices.DeleteFunc(set.Holders, func(h domains.Holder) bool {
		if leaves[h.Name] {
			set.Power.Total -= h.Power
			if h.Signs {
				set.Power.Live -= h.Power
			}
		}
		return leaves[h.Name]
	})
	for _, v := range m.joining() {
		power := JoinPower(v, m.Stake)
		set.Power.Total, set.Power.Live = set.Power.Total+power, set.Power.Live+power
		set.Holders = append(set.Holders, domains.Holder{Name: c.Units.Order.Name(v.Ordinal), Location: c.Locate(zones, v), Power: power, Signs: true})
	}
	return set
}

// Judged reports whether spec.safety.survive applies to the change. It does not apply to a repair, or to the
// remainder of a removal that was already accepted.
func (m Membership) Judged() bool {
	if m.Network.Spec.Safety.Survive == "" || m.Census.Halted() {
		return false
	}
	c, members := m.Census, roster.Members(m.Network)
	failed := 0 // leaving validators, whose replacement is a repair
	for _, v := range Leaving(c, m.Wanted) {
		switch {
		case c.MayRun(v) && v.Member != nil && c.Voting(v):
			if len(members) == 0 || slices.Contains(members, c.Units.Order.Name(v.Ordinal)) {
				return true
			}
		// A tombstoned record stays forever. It must not make every later scale-up count as a repair.
		case v.Record.Status != chain.Tombstoned || operation.Of(m.Operation).Replaces():
			failed++
		}
	}
	return len(m.Newcomers()) > failed
}

// RefusePlan returns a fault.Refused error if the change breaks the rule wherever its new pods are
// scheduled. A scale-up that also repairs a validator is left to RefuseStake, which lets the repair pass.
func (m Membership) RefusePlan() error {
	repairs := func(v census.Validator) bool {
		return m.Wanted.Has(v.Ordinal) &&
			(v.Member != nil && !m.Census.MayRun(v) ||
				v.Member == nil && m.returns(v))
	}
	if !m.Judged() || operation.Of(m.Operation).OnlyStakes() && slices.ContainsFunc(m.Census.Validators, repairs) {
		return nil
	}
	after := m.After()
	for i, h := range after.Holders {
		if h.Signs && h.Node == "" { // at best, it gets a Kubernetes node and a zone of its own
			own := "of " + h.Name
			after.Holders[i].Location = domains.Location{Node: own, Zone: own, Cluster: h.Cluster}
		}
	}
	return m.refuse(after, remedy.ChooseCount.As("choose other validators or another count").Advice())
}

// RefuseStake returns a fault.Refused error if the Newcomers, where their pods run, break the rule.
func (m Membership) RefuseStake() error {
	if !m.Judged() {
		return nil
	}
	return m.refuse(m.After(), remedy.New("the new pods keep running without a stake: move them, or %s", remedy.ChooseCount.As("undo the change")))
}

func (m Membership) refuse(set domains.Set, otherwise remedy.Advice) error {
	kind := m.Network.Spec.Safety.Survive
	before, after := m.Census.UsualPlacement().By(kind), set.By(kind)
	if after.IfLost == domains.Continues {
		return nil
	}
	if after.Unlocated.Live > 0 {
		advice := "label the Nodes with topology.kubernetes.io/zone and let Rollcall read them"
		if kind == v1alpha1.DomainCluster {
			advice = domains.AssignClusters
		}
		return fault.New(fault.Refused, "spec.safety.survive: %s cannot be checked for this change", kind).
			Because("the %s of %s is unknown", domains.Noun(kind), fault.Names(after.Unlocated.Validators)).
			Hint("%s (docs/guides/failure-domains.md), or %s", advice, remedy.Field("remove", "spec.safety.survive"))
	}
	if remaining(after).Cmp(remaining(before)) >= 0 { // so the rule was broken before
		return nil
	}
	verb, now := "break", ""
	if before.IfLost == domains.Halts {
		verb, now = "further violate", fmt.Sprintf("; now %d of %d would sign", before.Live-before.Heaviest().Live, before.Total)
	}
	return fault.New(fault.Refused, "the change would %s spec.safety.survive: %s", verb, kind).
		Because("afterwards, %s%s", after.Verdict(), now).
		Hint("%s; %s shows the voting power in each %s, which must stay below a third; to accept the risk, %s",
			otherwise, remedy.Status(), domains.Noun(kind), remedy.Field("remove", "spec.safety.survive"))
}

// remaining is the share of the voting power that signs after the worst single loss.
func remaining(s domains.Spread) *big.Rat {
	return big.NewRat(s.Live-s.Heaviest().Live, max(s.Total, 1))
}
