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
type SetChange struct {
	Network   *v1alpha1.ValidatorNetwork
	Census    *census.Census // the observed state of the pods and the chain
	Operation string
	Desired   roster.Ordinals
	// StakePower is the voting power of one new stake.
	StakePower int64
}

// Newcomers returns the validators that join the consensus set, except those that rejoin it after a failure such as a
// jailing.
func (m SetChange) Newcomers() []census.Validator {
	return slices.DeleteFunc(m.joining(), m.isReturning)
}

func (m SetChange) joining() []census.Validator {
	if operation.Get(m.Operation).OnlyUnstakes() {
		return nil
	}
	return JoiningValidators(m.Census, m.Desired)
}

// isReturning reports whether a joining validator was in the set before, and has left it without being removed, for
// example by being jailed.
func (m SetChange) isReturning(validator census.Validator) bool {
	return validator.StakingRecord.Status == chain.Jailed || slices.ContainsFunc(m.Network.Status.Roster, func(e v1alpha1.RosterEntry) bool {
		return int(e.Ordinal) == validator.Ordinal && e.JoinedHeight > 0 && e.LeftHeight == 0
	})
}

// ResultingSet returns the consensus set once the joining validators sign and the leaving ones have left.
func (m SetChange) ResultingSet() domains.Placement {
	observed := m.Census
	set, zones := observed.PlacementIgnoringMissedVotes(), observed.Zones()
	isLeaving := map[string]bool{}
	for _, validator := range LeavingValidators(observed, m.Desired) {
		isLeaving[observed.NodeStates.Layout.Name(validator.Ordinal)] = true
	}
	set.Validators = slices.DeleteFunc(set.Validators, func(member domains.Validator) bool {
		if isLeaving[member.Name] {
			set.Power.Total -= member.Power
			if member.IsSigning {
				set.Power.Live -= member.Power
			}
		}
		return isLeaving[member.Name]
	})
	for _, validator := range m.joining() {
		power := JoinPower(validator, m.StakePower)
		set.Power.Total, set.Power.Live = set.Power.Total+power, set.Power.Live+power
		set.Validators = append(set.Validators, domains.Validator{Name: observed.NodeStates.Layout.Name(validator.Ordinal),
			Location: observed.Locate(zones, validator), Power: power, IsSigning: true})
	}
	return set
}

// IsSubjectToRule reports whether spec.safety.survive applies to the change. It does not apply to a repair, which only
// replaces or brings back failed validators. Nor does it apply when an interrupted removal is continued, because that
// removal has already passed the check.
func (m SetChange) IsSubjectToRule() bool {
	if m.Network.Spec.Safety.Survive == "" || m.Census.IsHalted() {
		return false
	}
	observed, members := m.Census, roster.Members(m.Network)
	failed := 0 // leaving validators that no longer work; replacing them is a repair
	for _, validator := range LeavingValidators(observed, m.Desired) {
		switch {
		case observed.MightHavePod(validator) && validator.SetEntry != nil && observed.OutageWouldCostSignatures(validator):
			if len(members) == 0 || slices.Contains(members, observed.NodeStates.Layout.Name(validator.Ordinal)) {
				return true
			}
		// The chain keeps a tombstoned validator's staking record forever, so that validator still appears as leaving
		// long after it was replaced. If it always counted as failed, a later scale-up would look like its replacement,
		// and would skip the rule. So count it only in a replace operation.
		case validator.StakingRecord.Status != chain.Tombstoned || operation.Get(m.Operation).Replaces():
			failed++
		}
	}
	return len(m.Newcomers()) > failed
}

// CheckBeforeScheduling returns a fault.Refused error if the change would violate spec.safety.survive no matter where
// its new pods are scheduled. It skips a scale-up that also brings back a failed validator, because a refusal would
// block that repair. CheckBeforeStaking later checks the new validators of such a scale-up.
func (m SetChange) CheckBeforeScheduling() error {
	needsRepair := func(validator census.Validator) bool {
		return m.Desired.Has(validator.Ordinal) &&
			(validator.SetEntry != nil && !m.Census.MightHavePod(validator) ||
				validator.SetEntry == nil && m.isReturning(validator))
	}
	if !m.IsSubjectToRule() || operation.Get(m.Operation).OnlyStakes() && slices.ContainsFunc(m.Census.Validators, needsRepair) {
		return nil
	}
	after := m.ResultingSet()
	for i, member := range after.Validators {
		if member.IsSigning && member.Node == "" { // assume the best case for an unscheduled pod: its own Kubernetes node and zone
			ownDomain := "of " + member.Name
			after.Validators[i].Location = domains.Location{Node: ownDomain, Zone: ownDomain, Cluster: member.Cluster}
		}
	}
	return m.checkSurvival(after, remedy.ChooseCount.WithText("choose other validators or another count").Advice())
}

// CheckBeforeStaking returns a fault.Refused error if staking the Newcomers would break the rule, given where their
// pods were scheduled.
func (m SetChange) CheckBeforeStaking() error {
	if !m.IsSubjectToRule() {
		return nil
	}
	return m.checkSurvival(m.ResultingSet(),
		remedy.New("the new pods keep running without a stake: move them, or %s", remedy.ChooseCount.WithText("undo the change")))
}

// checkSurvival returns an error if both of the following are true:
//   - The chain with the given set would not survive the loss of one failure domain.
//   - The change makes that worse: a smaller share of the voting power would keep signing after the loss than it would
//     now.
//
// alternative tells the user what to do instead.
func (m SetChange) checkSurvival(set domains.Placement, alternative remedy.Advice) error {
	kind := m.Network.Spec.Safety.Survive
	before, after := m.Census.PlacementIgnoringMissedVotes().DistributionBy(kind), set.DistributionBy(kind)
	if after.IfLost == domains.ChainContinues {
		return nil
	}
	if after.Unlocated.Live > 0 {
		advice := "label the Nodes with topology.kubernetes.io/zone and let Rollcall read them"
		if kind == v1alpha1.DomainCluster {
			advice = domains.AssignClustersAdvice
		}
		return fault.New(fault.Refused, "spec.safety.survive: %s cannot be checked for this change", kind).
			Because("the %s of %s is unknown", domains.KindName(kind), fault.JoinNames(after.Unlocated.Validators)).
			WithAdvice("%s (docs/guides/failure-domains.md), or %s", advice, remedy.SetFieldTask("remove", "spec.safety.survive"))
	}
	if survivingShare(after).Cmp(survivingShare(before)) >= 0 { // the rule was already broken, and the change does not make that worse
		return nil
	}
	verb, currentText := "break", ""
	if before.IfLost == domains.ChainHalts {
		verb, currentText = "further violate", fmt.Sprintf("; now %d of %d would sign", before.Live-before.LargestDomain().Live, before.Total)
	}
	return fault.New(fault.Refused, "the change would %s spec.safety.survive: %s", verb, kind).
		Because("afterwards, %s%s", after.DescribeRisk(), currentText).
		WithAdvice("%s; %s shows the voting power in each %s, which must stay below a third; to accept the risk, %s",
			alternative, remedy.Status(), domains.KindName(kind), remedy.SetFieldTask("remove", "spec.safety.survive"))
}

// survivingShare returns the share of the voting power that still signs after the loss of the strongest failure domain.
func survivingShare(s domains.Distribution) *big.Rat {
	return big.NewRat(s.Live-s.LargestDomain().Live, max(s.Total, 1))
}
