package drift

import (
	"fmt"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// The kinds of drift in which validators the network should have. status.members records the validators of the last
// accepted plan. Before it exists, the desired count selects the first validators in the spec's order.
const (
	// OrderChanged means that an edit of spec.retired or spec.workload.names contradicts status.members.
	OrderChanged Kind = "OrderChanged"
	// OrderContradicted means that status.members is not recorded yet, and the spec does not match the chain.
	OrderContradicted Kind = "OrderContradictsChain"
)

// reportUnverifiedOrder handles a network without status.members whose spec would move stake by accident. It reports
// the difference, blocks the repair and returns true. The validators that have a stake then count as the desired
// validators.
func (f *finder) reportUnverifiedOrder(request network.Desired, count, running int) bool {
	if f.order.HasMembers() {
		return false
	}
	staked := plan.Holders(f.c)
	var observation string
	var advice remedy.Advice
	switch err := plan.Contradiction(f.c); {
	case err != nil:
		observation, advice = err.Err.Error(), err.Advice
	case f.order.Named() && len(staked) > count && request.New == nil:
		observation = fmt.Sprintf("the count of %d contradicts the chain: %d listed validators have a stake", count, len(staked))
		advice = remedy.New("keep them with %s, or unstake the surplus with %s", remedy.Scale(len(staked)), remedy.Scale(count))
	default:
		return false
	}
	f.add(OrderContradicted, f.n.Kind+" "+f.n.Name, "has no accepted members, and "+observation, remedy.New("no stake is moved: %s", advice))
	// With these values the only possible repair is a scale-up, which the entry in scaleUpBlockers prevents.
	f.Target, f.wanted, f.needed = running, staked, true
	for _, validator := range f.c.Validators {
		if validator.Staked() {
			f.wanted = f.wanted.And(roster.Ordinals{validator.Ordinal})
		}
	}
	f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(observation))
	return true
}

// reportMembership reports edits of the spec that contradict status.members. It also schedules the staking of a
// replacement before the removal of the validator that it replaces.
func (f *finder) membership() {
	for _, ordinal := range f.order.Skipped().Without(f.wanted) {
		name := f.order.Name(ordinal)
		f.add(OrderChanged, name, "is neither a member nor retired, but precedes a member",
			remedy.New("no stake is moved: add it with %s, or undo the edit of spec.retired or spec.workload.names",
				remedy.Reinstate(name)))
	}
	for _, ordinal := range f.wanted {
		if name := f.order.Name(ordinal); f.order.Unlisted(ordinal) {
			f.add(OrderChanged, name, "is a member, but is missing from spec.workload.names",
				remedy.New("no stake is moved: list it again, then run %s", remedy.Remove(name)))
			f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" is missing from spec.workload.names"))
		}
	}
	leaving := func(validator census.Validator) bool {
		return validator.Member != nil && !f.wanted.Has(validator.Ordinal)
	}
	if !slices.ContainsFunc(f.c.Validators, leaving) || control.Disabled("replacement-first") {
		return
	}
	for _, validator := range plan.Joining(f.c, f.wanted) {
		if s := validator.Record.Status; s != chain.Jailed && s != chain.Tombstoned {
			f.up[validator.Ordinal] = true
		}
	}
}

// reportUnstaked reports a desired validator that has no stake.
func (f *finder) unstaked(validator *census.Validator, name string) {
	if validator.Member != nil || validator.Pod == nil { // it is about to leave the set, or its pod has not started yet
		return
	}
	observation := "is running without a stake"
	if entry := network.Entry(f.n, validator.Ordinal); entry != nil && entry.JoinedHeight > 0 && entry.LeftHeight == 0 {
		observation = "is running, but was unstaked outside Rollcall"
	}
	f.up[validator.Ordinal] = true
	f.add(Unstaked, name, observation, f.setChangeAction(validator, "repair: stake"))
}

// reportSurplus reports a validator that has a stake, but is not desired.
func (f *finder) reportSurplus(validator *census.Validator, name string) {
	if !validator.Record.Status.Eligible() {
		return
	}
	observation := fmt.Sprintf("is %s on the chain, but the desired count is %d", strings.ToLower(string(validator.Record.Status)), f.Target)
	if f.order.IsRetired(validator.Ordinal) {
		observation = fmt.Sprintf("is %s on the chain, but is retired", strings.ToLower(string(validator.Record.Status)))
	}
	if !f.c.MayRun(*validator) {
		observation += " and its pod is gone"
	}
	f.down[validator.Ordinal] = true
	action := "repair: unstake with its operator key"
	if f.n.Spec.Safety.ProtectDelegations {
		action = "not repaired: spec.safety.protectDelegations is set"
	}
	f.add(Staked, name, observation, f.setChangeAction(validator, action))
}
