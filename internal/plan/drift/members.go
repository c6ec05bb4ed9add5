package drift

import (
	"fmt"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// These kinds of drift concern the choice of the network's validators. status.members records the validators of the
// last accepted plan. Before it exists, the desired count selects the first validators in the spec's order.
const (
	// OrderChanged means that an edit of spec.retired or spec.workload.names contradicts status.members.
	OrderChanged diag.Reason = v1alpha1.ReasonOrderChanged
	// OrderContradicted means that status.members is not recorded yet, and the spec selects other validators than those
	// that have a stake on the chain.
	OrderContradicted diag.Reason = v1alpha1.ReasonOrderContradictsChain
)

// reportUnverifiedOrder checks a network that has no status.members yet. If applying the spec would stake or unstake a
// validator by accident, it reports the difference, blocks the repair and returns true. The validators that have a
// stake then count as the desired validators.
func (f *finder) reportUnverifiedOrder(request network.DesiredCount, count, running int) bool {
	if f.layout.HasMembers() {
		return false
	}
	staked := plan.StakedValidators(f.observed)
	var observation string
	var advice remedy.Advice
	switch err := plan.CheckOrderMatchesChain(f.observed); {
	case err != nil:
		observation, advice = err.Err.Error(), err.Advice
	case f.layout.HasNamedValidators() && len(staked) > count && request.ChangedBy == nil:
		observation = fmt.Sprintf("the count of %d contradicts the chain: %d listed validators have a stake", count, len(staked))
		advice = remedy.New("keep them with %s, or unstake the surplus with %s", remedy.Scale(len(staked)), remedy.Scale(count))
	default:
		return false
	}
	f.add(OrderContradicted, f.vnet.Kind+" "+f.vnet.Name, "has no accepted members, and "+observation, remedy.New("no stake is moved: %s", advice))
	// Treat the current state as desired, so that selectRepair cannot choose a scale-down. The reason that is added to
	// scaleUpBlockers below prevents a scale-up too.
	f.TargetCount, f.desired, f.repairNeeded = running, staked, true
	for _, validator := range f.observed.Validators {
		if validator.IsStaked() {
			f.desired = f.desired.Union(roster.Ordinals{validator.Ordinal})
		}
	}
	f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(observation))
	return true
}

// reportMembership reports edits of the spec that contradict status.members. If a validator is being replaced, it also
// adds the successor to f.toAdd, so that the successor is staked before the old validator is removed.
func (f *finder) reportMembership() {
	for _, ordinal := range f.layout.SkippedValidators().Without(f.desired) {
		name := f.layout.Name(ordinal)
		f.add(OrderChanged, name, "is neither a member nor retired, but precedes a member",
			remedy.New("no stake is moved: add it with %s, or undo the edit of spec.retired or spec.workload.names",
				remedy.Reinstate(name)))
	}
	for _, ordinal := range f.desired {
		if name := f.layout.Name(ordinal); f.layout.IsUnlisted(ordinal) {
			f.add(OrderChanged, name, "is a member, but is missing from spec.workload.names",
				remedy.New("no stake is moved: list it again, then run %s", remedy.Remove(name)))
			f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" is missing from spec.workload.names"))
		}
	}
	leaving := func(validator census.Validator) bool {
		return validator.SetEntry != nil && !f.desired.Has(validator.Ordinal) && !validator.IsChangedManually
	}
	if !slices.ContainsFunc(f.observed.Validators, leaving) || guardswitch.DisabledByTest("replacement-first") {
		return
	}
	for _, validator := range plan.JoiningValidators(f.observed, f.desired) {
		if s := validator.StakingRecord.Status; s != chain.Jailed && s != chain.Tombstoned {
			f.toAdd[validator.Ordinal] = true
		}
	}
}

// reportManualChange reports a stake or an unstake that was made outside Rollcall.
func (f *finder) reportManualChange(kind diag.Reason, validator *census.Validator, name string) {
	observation, advice := plan.DescribeManualChange(f.vnet, f.observed, *validator)
	if validator.IsStaked() && !f.observed.MightHavePod(*validator) {
		observation += ", and has no pod"
	}
	f.addWithAdvice(kind, name, observation, advice)
}

// reportUnstaked reports a desired validator that has no stake.
func (f *finder) reportUnstaked(validator *census.Validator, name string) {
	if validator.IsChangedManually && validator.SetEntry == nil {
		f.reportManualChange(NotStaked, validator, name)
		return
	}
	if validator.SetEntry != nil || validator.Pod == nil { // it is about to leave the set, or its pod has not started yet
		return
	}
	observation := "is running without a stake"
	if entry := network.RosterEntryOf(f.vnet, validator.Ordinal); entry != nil && entry.JoinedHeight > 0 && entry.LeftHeight == 0 {
		observation = "is running, but was unstaked outside Rollcall"
	}
	f.toAdd[validator.Ordinal] = true
	f.add(NotStaked, name, observation, f.actionForSetChange(validator, "repair: stake"))
}

// reportUndesired reports a validator that has a stake, but is not desired.
func (f *finder) reportUndesired(validator *census.Validator, name string) {
	if !validator.StakingRecord.Status.IsEligible() {
		return
	}
	if validator.IsChangedManually {
		f.reportManualChange(StakedButNotDesired, validator, name)
		return
	}
	observation := fmt.Sprintf("is %s on the chain, but the desired count is %d", strings.ToLower(string(validator.StakingRecord.Status)), f.TargetCount)
	if f.layout.IsRetired(validator.Ordinal) {
		observation = fmt.Sprintf("is %s on the chain, but is retired", strings.ToLower(string(validator.StakingRecord.Status)))
	}
	if !f.observed.MightHavePod(*validator) {
		observation += " and its pod is gone"
	}
	f.toRemove[validator.Ordinal] = true
	if advice := f.removalRefusal(f.desired); !advice.IsEmpty() && f.vnet.Spec.Drift.Policy != v1alpha1.DriftReport {
		f.addWithAdvice(StakedButNotDesired, name, observation, advice)
		return
	}
	f.add(StakedButNotDesired, name, observation, f.actionForSetChange(validator, "repair: unstake with its operator key"))
}
