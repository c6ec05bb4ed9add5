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

// SetChange checks a change of the validator set against spec.safety.survive. That rule requires the chain to survive
// the loss of one failure domain: a Kubernetes node, a zone or a cluster.
//
// Only the end state is checked, because an intermediate state may have to violate the rule. For example, growing from
// four validators in four zones to eight passes through five validators, two of them in one zone.
type Membership struct {
	Network   *v1alpha1.ValidatorNetwork
	Census    *census.Census // the observed state of the pods and the chain
	Operation string
	Wanted    roster.Ordinals
	// StakePower is the voting power of one new stake.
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

// isReturning reports whether a joining validator was in the set before, and has left it without being removed, for
// example by being jailed.
func (m Membership) returns(validator census.Validator) bool {
	return validator.Record.Status == chain.Jailed || slices.ContainsFunc(m.Network.Status.Roster, func(e v1alpha1.RosterEntry) bool {
		return int(e.Ordinal) == validator.Ordinal && e.JoinedHeight > 0 && e.LeftHeight == 0
	})
}

// ResultingSet returns the consensus set once the joining validators sign and the leaving ones have left.
func (m Membership) After() domains.Set {
	observed := m.Census
	set, zones := observed.UsualPlacement(), observed.Zones()
	isLeaving := map[string]bool{}
	for _, validator := range Leaving(observed, m.Wanted) {
		isLeaving[observed.Units.Order.Name(validator.Ordinal)] = true
	}
	set.Holders = slices.DeleteFunc(set.Holders, func(holder domains.Holder) bool {
		if isLeaving[holder.Name] {
			set.Power.Total -= holder.Power
			if holder.Signs {
				set.Power.Live -= holder.Power
			}
		}
		return isLeaving[holder.Name]
	})
	for _, validator := range m.joining() {
		power := JoinPower(validator, m.Stake)
		set.Power.Total, set.Power.Live = set.Power.Total+power, set.Power.Live+power
		set.Holders = append(set.Holders, domains.Holder{Name: observed.Units.Order.Name(validator.Ordinal),
			Location: observed.Locate(zones, validator), Power: power, Signs: true})
	}
	return set
}

// IsSubjectToRule reports whether spec.safety.survive applies to the change. It does not apply to a repair, which only
// replaces or brings back failed validators. Nor does it apply to the remainder of a removal that was already accepted.
func (m Membership) Judged() bool {
	if m.Network.Spec.Safety.Survive == "" || m.Census.Halted() {
		return false
	}
	observed, members := m.Census, roster.Members(m.Network)
	failed := 0 // leaving validators that no longer work; replacing them is a repair
	for _, validator := range Leaving(observed, m.Wanted) {
		switch {
		case observed.MayRun(validator) && validator.Member != nil && observed.Voting(validator):
			if len(members) == 0 || slices.Contains(members, observed.Units.Order.Name(validator.Ordinal)) {
				return true
			}
		// A tombstoned record stays forever. It must not make every later scale-up count as a repair.
		case validator.Record.Status != chain.Tombstoned || operation.Of(m.Operation).Replaces():
			failed++
		}
	}
	return len(m.Newcomers()) > failed
}

// CheckBeforeScheduling returns a fault.Refused error if the change breaks the rule wherever its new pods are
// scheduled. It does not check a scale-up that also repairs a validator. CheckBeforeStaking checks that scale-up later,
// and lets the repair pass.
func (m Membership) RefusePlan() error {
	needsRepair := func(validator census.Validator) bool {
		return m.Wanted.Has(validator.Ordinal) &&
			(validator.Member != nil && !m.Census.MayRun(validator) ||
				validator.Member == nil && m.returns(validator))
	}
	if !m.Judged() || operation.Of(m.Operation).OnlyStakes() && slices.ContainsFunc(m.Census.Validators, needsRepair) {
		return nil
	}
	after := m.After()
	for i, holder := range after.Holders {
		if holder.Signs && holder.Node == "" { // assume the best case for an unscheduled pod: its own Kubernetes node and zone
			ownDomain := "of " + holder.Name
			after.Holders[i].Location = domains.Location{Node: ownDomain, Zone: ownDomain, Cluster: holder.Cluster}
		}
	}
	return m.refuse(after, remedy.ChooseCount.As("choose other validators or another count").Advice())
}

// CheckBeforeStaking returns a fault.Refused error if staking the Newcomers would break the rule, given where their
// pods were scheduled.
func (m Membership) RefuseStake() error {
	if !m.Judged() {
		return nil
	}
	return m.refuse(m.After(), remedy.New("the new pods keep running without a stake: move them, or %s", remedy.ChooseCount.As("undo the change")))
}

// checkSurvival returns an error if the chain with the given set would not survive the loss of one failure domain, and
// the change makes that worse. alternative is the advice for that error.
func (m Membership) refuse(set domains.Set, alternative remedy.Advice) error {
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
	if remaining(after).Cmp(remaining(before)) >= 0 { // the rule was already broken, and the change does not make that worse
		return nil
	}
	verb, currentText := "break", ""
	if before.IfLost == domains.Halts {
		verb, currentText = "further violate", fmt.Sprintf("; now %d of %d would sign", before.Live-before.Heaviest().Live, before.Total)
	}
	return fault.New(fault.Refused, "the change would %s spec.safety.survive: %s", verb, kind).
		Because("afterwards, %s%s", after.Verdict(), currentText).
		Hint("%s; %s shows the voting power in each %s, which must stay below a third; to accept the risk, %s",
			alternative, remedy.Status(), domains.Noun(kind), remedy.Field("remove", "spec.safety.survive"))
}

// survivingShare returns the share of the voting power that still signs after the loss of the strongest failure domain.
func remaining(s domains.Spread) *big.Rat {
	return big.NewRat(s.Live-s.Heaviest().Live, max(s.Total, 1))
}
