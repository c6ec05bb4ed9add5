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

// The kinds of differences in the membership.
const (
	// OrderChanged means that an edit of spec.retired or spec.workload.names contradicts status.members.
	OrderChanged Kind = "OrderChanged"
	// OrderContradicted means that status.members is not recorded yet, and the spec does not match the chain.
	OrderContradicted Kind = "OrderContradictsChain"
)

// reportUnverifiedOrder handles a network without status.members whose spec would move stake by accident. It
// reports the difference, blocks the repair and returns true. The validators with a stake then count as the
// desired ones.
func (f *finder) reportUnverifiedOrder(asked network.Desired, count, running int) bool {
	if f.order.HasMembers() {
		return false
	}
	holders := plan.Holders(f.c)
	var found string
	var next remedy.Advice
	switch err := plan.Contradiction(f.c); {
	case err != nil:
		found, next = err.Err.Error(), err.Advice
	case f.order.Named() && len(holders) > count && asked.New == nil:
		found = fmt.Sprintf("the count of %d contradicts the chain: %d listed validators have a stake", count, len(holders))
		next = remedy.New("keep them with %s, or unstake the surplus with %s", remedy.Scale(len(holders)), remedy.Scale(count))
	default:
		return false
	}
	f.add(OrderContradicted, f.n.Kind+" "+f.n.Name, "has no accepted members, and "+found, remedy.New("no stake is moved: %s", next))
	// With these values the only possible repair is a scale-up, which the entry in scaleUpBlockers prevents.
	f.Target, f.wanted, f.needed = running, holders, true
	for _, v := range f.c.Validators {
		if v.Staked() {
			f.wanted = f.wanted.And(roster.Ordinals{v.Ordinal})
		}
	}
	f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(found))
	return true
}

// membership reports edits of the spec that contradict status.members. It also schedules the staking of a
// replacement before the removal of the validator that it replaces.
func (f *finder) membership() {
	for _, o := range f.order.Skipped().Without(f.wanted) {
		name := f.order.Name(o)
		f.add(OrderChanged, name, "is neither a member nor retired, but precedes a member",
			remedy.New("no stake is moved: add it with %s, or undo the edit of spec.retired or spec.workload.names",
				remedy.Reinstate(name)))
	}
	for _, o := range f.wanted {
		if name := f.order.Name(o); f.order.Unlisted(o) {
			f.add(OrderChanged, name, "is a member, but is missing from spec.workload.names",
				remedy.New("no stake is moved: list it again, then run %s", remedy.Remove(name)))
			f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" is missing from spec.workload.names"))
		}
	}
	leaving := func(v census.Validator) bool { return v.Member != nil && !f.wanted.Has(v.Ordinal) }
	if !slices.ContainsFunc(f.c.Validators, leaving) || control.Disabled("replacement-first") {
		return
	}
	for _, v := range plan.Joining(f.c, f.wanted) {
		if s := v.Record.Status; s != chain.Jailed && s != chain.Tombstoned {
			f.up[v.Ordinal] = true
		}
	}
}

// unstaked reports a desired validator that has no stake.
func (f *finder) unstaked(v *census.Validator, name string) {
	if v.Member != nil || v.Pod == nil { // leaves the set within two blocks, or isn't started yet
		return
	}
	found := "is running without a stake"
	if e := network.Entry(f.n, v.Ordinal); e != nil && e.JoinedHeight > 0 && e.LeftHeight == 0 {
		found = "is running, but was unstaked outside Rollcall"
	}
	f.up[v.Ordinal] = true
	f.add(Unstaked, name, found, f.setChangeAction(v, "repair: stake"))
}

func (f *finder) reportSurplus(v *census.Validator, name string) {
	if !v.Record.Status.Eligible() {
		return
	}
	found := fmt.Sprintf("is %s on the chain, but the desired count is %d", strings.ToLower(string(v.Record.Status)), f.Target)
	if f.order.IsRetired(v.Ordinal) {
		found = fmt.Sprintf("is %s on the chain, but is retired", strings.ToLower(string(v.Record.Status)))
	}
	if !f.c.MayRun(*v) {
		found += " and its pod is gone"
	}
	f.down[v.Ordinal] = true
	answer := "repair: unstake with its operator key"
	if f.n.Spec.Safety.ProtectDelegations {
		answer = "not repaired: spec.safety.protectDelegations is set"
	}
	f.add(Staked, name, found, f.setChangeAction(v, answer))
}
