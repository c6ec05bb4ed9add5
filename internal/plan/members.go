package plan

import (
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// A network's desired count selects the first validators in a fixed order. Until the first operation has recorded the
// selected validators in status.members, they can differ from the validators that have a stake on the chain. This file
// detects such a mismatch before an operation stakes or unstakes the wrong validator.

// StakedValidators returns the validators that have a stake or are in the consensus set, except those in spec.retired. A
// tombstoned validator does not count as staked, because its staking record remains after it has left.
func StakedValidators(observed *census.Census) (ordinals roster.Ordinals) {
	for _, validator := range observed.Validators {
		staked := validator.IsStaked() && validator.StakingRecord.Status != chain.Tombstoned
		if (staked || validator.SetEntry != nil || validator.HasMovedKey()) &&
			!observed.NodeStates.Layout.IsRetired(validator.Ordinal) {
			ordinals = append(ordinals, validator.Ordinal)
		}
	}
	return ordinals
}

// CheckOrderMatchesChain returns an error if status.members is not recorded yet, and a staked validator comes after an
// unstaked validator in the network's order. For example, if only validators 0 and 2 have a stake, a count of 2 selects
// 0 and 1. Applying that count would stake 1 and unstake 2.
func CheckOrderMatchesChain(observed *census.Census) *fault.Error {
	layout, staked := observed.NodeStates.Layout, StakedValidators(observed)
	if layout.HasMembers() || len(staked) == 0 || guardswitch.DisabledByTest("order-matches-chain") {
		return nil
	}
	lastStaked := staked[len(staked)-1]
	beforeLastStaked := layout.ListedValidators().Union(observed.NodeStates.ExpectedValidators()).LowerThan(lastStaked)
	unstaked := slices.DeleteFunc(beforeLastStaked.Without(staked), func(ordinal int) bool {
		validator := observed.Get(ordinal)
		return layout.IsRetired(ordinal) || validator != nil && validator.StakingRecord.Status == chain.Tombstoned
	})
	if len(unstaked) == 0 {
		return nil
	}
	names := strings.Join(layout.Names(unstaked), ", ")
	err := fault.New(fault.Refused, "the order of the validators contradicts the chain: %s has a stake but follows %s, without a stake",
		layout.Name(lastStaked), names)
	advice := "add " + names + " to spec.retired and set the count to"
	if layout.HasNamedValidators() {
		advice = "move " + names + " after " + layout.Name(lastStaked) + " in spec.workload.names and set the count to"
	}
	return err.WithAdvice("%s %d; or stake all of them with: %s", advice, len(staked), remedy.Scale(len(staked)+len(unstaked)))
}

// CheckFirstPlan returns an error if a network's first operation, before status.members is recorded, would move a
// validator's stake by accident. countIsExplicit is true if the user gave the count as a parameter. If the operation
// removes validators by name, the given layout must already mark them as retired.
func CheckFirstPlan(observed *census.Census, layout roster.Layout, desired roster.Ordinals, countIsExplicit bool) error {
	if layout.HasMembers() {
		return nil
	}
	staked := StakedValidators(observed)
	toUnstake := slices.DeleteFunc(staked.Without(desired), layout.IsRetired)
	if err := CheckOrderMatchesChain(observed); err != nil && (!countIsExplicit || len(toUnstake) > 0) {
		return err
	}
	if !countIsExplicit && len(toUnstake) > 0 && slices.ContainsFunc(staked, layout.IsRetired) {
		return fault.New(fault.Refused, "this run would also unstake %s: %d validators have a stake, more than the network's count",
			strings.Join(layout.Names(toUnstake), ", "), len(staked)).
			WithAdvice("accept the current validators first with: %s", remedy.Scale(len(staked)))
	}
	return nil
}
