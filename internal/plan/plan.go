// Package plan decides which validators join, leave or restart, in which batches, and whether the chain keeps its
// quorum meanwhile. Its input is a census: a snapshot of the network's pods and chain. It performs no I/O.
//
// Every batch of a plan satisfies the quorum rules, provided that the census is accurate and every earlier batch
// was verified. The state can change at any time, so the workflow steps plan again before every batch.
//
// An ordinal is the number that identifies a node within its network.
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
)

// Change is what happens to one validator.
type Change struct {
	Ordinal int    `json:"ordinal"`
	Pod     string `json:"pod"`
	Address string `json:"address"`
	Power   int64  `json:"power"`
	State   string `json:"state"`
	// Transaction is the planned action, such as stake, unjail, unstake, restart or none.
	Transaction string `json:"transaction"`
}

// Batch is a group of changes that may be in flight together.
type Batch struct {
	Ordinals []int `json:"ordinals"`
	// Names are the nodes' names. They are omitted if the network has only numbered validators.
	Names  []string     `json:"names,omitempty"`
	Before quorum.Power `json:"before"`
	// During is the power at the worst moment. Joining validators are in the set, but do not sign yet. Leaving
	// validators still sign, because their pods stop only after their removal is verified.
	During quorum.Power `json:"during"`
	After  quorum.Power `json:"after"`
}

// Plan is what an operation will do.
type Plan struct {
	Operation string   `json:"operation"`
	Wanted    int      `json:"wanted"`
	Replicas  int      `json:"replicas"`
	Height    int64    `json:"height"`
	Changes   []Change `json:"changes"`
	Batches   []Batch  `json:"batches"`
	// Removed are pods that will be deleted; their volumes and keys stay.
	Removed []string `json:"removed"`
	Added   []string `json:"added"`
	// Missing lists what a user or another tool must provide before the validators can join.
	Missing []string `json:"missing,omitempty"`
	// Idle are pods that keep running without a stake, because a StatefulSet cannot skip an ordinal.
	Idle []string `json:"idle,omitempty"`
	// Delegations are the stakes of other accounts that a removal affects.
	Delegations []Delegation `json:"delegations,omitempty"`
	// Domains are the failure domains afterwards. The recorded plan omits them.
	Domains []Forecast `json:"domains,omitempty"`
	// Rolling describes the restarts of a roll (a rolling restart), an upgrade or a key rotation.
	Rolling *Rolling `json:"rolling,omitempty"`
	// Pause is set if a restart stops the production of blocks.
	Pause *Pause `json:"pause,omitempty"`
	// Moving describes a handover, which moves a consensus key to another signer.
	Moving *Moving `json:"moving,omitempty"`
	// Resyncing is the chain data that a resync replaces.
	Resyncing *Resyncing `json:"resyncing,omitempty"`
	// Recovering is the restart of a halted chain.
	Recovering *Recovering `json:"recovering,omitempty"`
	// Asked has the parameters of a roll or an upgrade. It is recorded before the rest of the plan is made.
	Asked *Request `json:"asked,omitempty"`
	// Key is the address of the new consensus key in a key rotation.
	Key string `json:"key,omitempty"`
	// Interval is the average time between blocks, which determines how long the operation waits.
	Interval string `json:"blockInterval"`
	// TrialSeconds is how long the first validator of a roll must stay ready.
	TrialSeconds int32 `json:"trialSeconds,omitempty"`
	// LaterTrialSeconds is the longest time that any later node must stay ready.
	LaterTrialSeconds int32 `json:"laterTrialSeconds,omitempty"`
	// Warnings are printed with the plan, and not recorded.
	Warnings []remedy.Advice `json:"-"`
	// Takes is an estimate of the duration. For changes of the validator set, it is set only on a slow chain.
	Takes string `json:"takes,omitempty"`
}

// Empty reports whether there is nothing to do.
func (p *Plan) Empty() bool {
	return len(p.Changes) == 0 && len(p.Removed) == 0 && len(p.Added) == 0
}

// Joining returns the desired validators that are not in the consensus set. It omits those that are already bonded
// and about to enter it, and those whose key has moved to another network.
func Joining(c *census.Census, wanted roster.Ordinals) (out []census.Validator) {
	for _, v := range c.Validators {
		if wanted.Has(v.Ordinal) && v.Member == nil &&
			v.Record.Status != chain.Bonded && !v.Elsewhere() {
			out = append(out, v)
		}
	}
	return out
}

// JoinPower returns the voting power with which a validator will join. stake is the power of a new stake, which is
// added to any stake that the validator still has. A jailed validator returns with its existing stake only.
func JoinPower(v census.Validator, stake int64) int64 {
	if v.Record.Status != chain.Jailed {
		return stake + v.Record.Power
	}
	if v.Record.Power == 0 { // not reported by every chain
		return stake
	}
	return v.Record.Power
}

// Leaving returns the validators that aren't wanted and still have a stake. Those that wait for a place
// in the set come first, because they would take the place of the others.
func Leaving(c *census.Census, wanted roster.Ordinals) []census.Validator {
	var waiting, others []census.Validator
	for _, v := range c.Validators {
		switch {
		case wanted.Has(v.Ordinal) || !v.Staked():
		case v.Record.Status == chain.Waiting:
			waiting = append(waiting, v)
		default:
			others = append(others, v)
		}
	}
	return append(waiting, others...)
}

// Settling returns the validators that are about to enter or leave the set: bonded but not in it yet, or unstaked
// or jailed but still in it. A new change must wait for them.
func Settling(c *census.Census) (out []census.Validator) {
	for _, v := range c.Validators {
		switch {
		case v.Member == nil && v.Record.Status == chain.Bonded,
			v.Member != nil &&
				(v.Record.Status == chain.Unstaked || v.Record.Status == chain.Unstaking || v.Record.Status == chain.Jailed):
			out = append(out, v)
		}
	}
	return out
}

// Remaining returns the powers of the set without the given validators.
func Remaining(c *census.Census, leaving []census.Validator) (powers []int64) {
	gone := map[string]bool{}
	for _, v := range leaving {
		gone[v.Identity.Address] = true
	}
	for _, m := range c.Set.Members {
		if !gone[m.Address] {
			powers = append(powers, m.Power)
		}
	}
	return powers
}

// Powers returns each validator's voting power. Live is 0 for a validator that does not sign.
func Powers(c *census.Census, vs []census.Validator) (powers []quorum.Power) {
	for _, v := range vs {
		p := quorum.Power{Total: v.Power()}
		if c.Alive(v.Identity.Address) {
			p.Live = p.Total
		}
		powers = append(powers, p)
	}
	return powers
}

// Budget returns spec.safety.faultBudget: how many validators may fail during a change without halting the chain.
// The default is 1.
func Budget(s v1alpha1.SafetySpec) int {
	if s.FaultBudget == nil {
		return 1
	}
	return int(*s.FaultBudget)
}

// Replacing reports whether a former member still has its stake while its replacement has none.
func Replacing(c *census.Census, wanted roster.Ordinals) bool {
	order, members := c.Units.Order, c.Units.Order.Members()
	former := func(v census.Validator) bool {
		removed := order.IsRetired(v.Ordinal) || order.HasMembers() && !members.Has(v.Ordinal)
		return (v.Member != nil || v.Staked()) && removed
	}
	// A jailed or waiting replacement already has its stake, and a scale-up may be unable to bring it into the
	// set.
	unstaked := func(v census.Validator) bool {
		return !v.Staked() && (v.Record.Status == chain.Unstaked || !control.Disabled("unbonding-successor"))
	}
	return slices.ContainsFunc(c.Validators, former) &&
		slices.ContainsFunc(Joining(c, wanted), unstaked) && !control.Disabled("replacement-first")
}

// RefuseUnreplaced refuses a removal that would also unstake a validator whose replacement has no stake yet.
// named are the validators that the removal is for; none for a scale-down.
func RefuseUnreplaced(op string, c *census.Census, wanted roster.Ordinals, named []string) error {
	if operation.Of(op).Stakes || !Replacing(c, wanted) {
		return nil
	}
	for _, v := range Leaving(c, wanted) {
		name := c.Units.Order.Name(v.Ordinal)
		if len(named) == 0 && c.Units.Order.IsRetired(v.Ordinal) {
			return fault.New(fault.Refused, "this scale-down would unstake %s, whose replacement has no stake yet", name).
				Hint("to accept that, run %s; otherwise finish the replacement first: %s", remedy.Remove(name), remedy.Replace(name))
		}
		if len(named) > 0 && v.Member != nil && !slices.Contains(named, name) {
			return fault.New(fault.Refused, "this removal would also unstake %s, whose replacement has no stake yet", name).
				Hint("to accept that, name %s too; otherwise finish the replacement first: %s", name, remedy.Replace(name))
		}
	}
	return nil
}

// Direction checks that a scale-up or a scale-down moves towards wanted. A scale-up stops no pod,
// so it may stake a replacement although surplus pods are running.
func Direction(op string, c *census.Census, wanted roster.Ordinals) error {
	switch count, running := len(wanted), c.Running(); {
	case operation.Of(op).OnlyStakes() && count < running && !Replacing(c, wanted):
		return fault.New(fault.Config, "scale-up to %d: %d validators are already running", count, running).
			Hint("use scale-down to lower the number: %s", remedy.Scale(count))
	case operation.Of(op).ScalesDown() && count > running:
		return fault.New(fault.Config, "scale-down to %d: only %d validators are running", count, running).
			Hint("use scale-up to raise the number: %s", remedy.Scale(count))
	}
	return nil
}

// Make plans an operation. power is the voting power of one new stake.
func Make(n *v1alpha1.ValidatorNetwork, c *census.Census, op string, wanted roster.Ordinals, power int64) (*Plan, error) {
	p := &Plan{
		Operation: op,
		Wanted:    len(wanted),
		Replicas:  c.Running(),
		Height:    c.Height,
		Interval:  c.Interval.Round(time.Millisecond).String(),
	}
	if err := Direction(op, c, wanted); err != nil {
		return nil, err
	}
	if err := refuseUnlisted(c); err != nil {
		return nil, err
	}
	if err := RefuseCopy(n, c.Units, wanted); err != nil {
		return nil, err
	}
	if err := RefuseStakeless(op, c, wanted); err != nil {
		return nil, err
	}
	p.addPodChanges(c, wanted)
	now, stay := c.Power, []int64(nil)
	if operation.Of(op).Stakes {
		joining := Joining(c, wanted)
		for _, v := range joining {
			tx, err := Admit(n, v)
			if err != nil && operation.Of(op).OnlyStakes() && LacksPods(n, c, wanted) {
				return p, nil // the step stake reports it, once the pods are back
			}
			if err != nil {
				return nil, err
			}
			stay = append(stay, JoinPower(v, power))
			p.addChange(c, v, tx, stay[len(stay)-1])
		}
		var err error
		if now, err = p.planJoins(joining, stay, c); err != nil {
			return p, err
		}
	}
	if !operation.Of(op).OnlyStakes() {
		leaving := Leaving(c, wanted)
		for _, v := range leaving {
			p.addChange(c, v, "unstake", v.Power())
		}
		if err := p.planDepartures(Depart(n, c, leaving).afterJoining(now, stay)); err != nil {
			return p, err
		}
	}
	p.estimate(n, c)
	return p, nil
}

// refuseUnlisted returns an error if a staked validator was removed from spec.workload.names. Its stake would no
// longer be managed.
func refuseUnlisted(c *census.Census) error {
	for _, v := range c.Validators {
		if c.Units.Order.Unlisted(v.Ordinal) && v.Staked() {
			return fault.New(fault.Config, "%s is staked, but not listed in spec.workload.names", c.Title(v.Ordinal)).
				Hint("add the name to the list again, then run: %s", remedy.Remove(c.Units.Order.Name(v.Ordinal)))
		}
	}
	return nil
}

// addPodChanges describes which pods start and stop, and which ones run on without a stake.
func (p *Plan) addPodChanges(c *census.Census, wanted roster.Ordinals) {
	order, asked, after := c.Units.Order, c.Units.Asked(), c.Units.After(wanted)
	for _, o := range after.Without(asked) {
		p.Added = append(p.Added, order.Name(o))
	}
	if !operation.Of(p.Operation).OnlyStakes() { // which stops no pod
		for _, o := range asked.Without(after) {
			p.Removed = append(p.Removed, order.Name(o))
		}
	}
	if c.Units.Set != nil {
		for _, o := range after.Without(wanted) {
			p.Idle = append(p.Idle, order.Name(o))
		}
	}
	for _, o := range wanted {
		lacks := c.Units.Each[o].Lacks
		if lacks != "" &&
			!after.Has(o) && (c.Get(o) == nil || !c.Get(o).Elsewhere()) {
			p.Missing = append(p.Missing, lacks)
		}
	}
}

func (p *Plan) addChange(c *census.Census, v census.Validator, tx string, power int64) {
	if roster.IsFurther(v.Ordinal) {
		power = 0 // it is listed with the validator
	}
	state := string(v.Record.Status)
	if v.Follower() {
		state = "Follower"
	}
	p.Changes = append(p.Changes, Change{v.Ordinal, c.Units.Order.Name(v.Ordinal), v.Identity.Address, power, state, tx})
}

// slowBlockInterval is the block interval from which a plan includes an estimate of its duration.
const slowBlockInterval = 5 * time.Second

// BatchBlocks is the minimum number of blocks for a batch: one to include the transactions, two until the set
// changes, and three signed blocks before the next batch.
const BatchBlocks = 1 + 2 + 3

// estimate sets Takes to the minimum duration of all batches, including the full signature check after the last
// one.
func (p *Plan) estimate(n *v1alpha1.ValidatorNetwork, c *census.Census) {
	if c.Interval < slowBlockInterval || len(p.Batches) == 0 {
		return
	}
	p.Takes = census.Blocks(BatchBlocks*len(p.Batches)+max(0, census.ProofBlocks(n)-3), c.Interval)
}

// Admit returns the transaction that brings a validator into the set, "stake" or "unjail", or an error if neither
// is allowed.
func Admit(n *v1alpha1.ValidatorNetwork, v census.Validator) (string, error) {
	title := roster.OrderOf(n).Title(v.Ordinal)
	switch v.Record.Status {
	case chain.Tombstoned:
		return "", refuseTombstoned(roster.OrderOf(n), v.Ordinal)
	case chain.Jailed:
		if !n.Spec.Safety.Unjail && v.Pod == nil { // the command unjail starts no pod
			return "", fault.New(fault.Refused, "%s is jailed", title).
				Hint("to start its pod and unjail it, %s: true, and %s", remedy.Field("set", "spec.safety.unjail"), remedy.CommandAgain)
		}
		if !n.Spec.Safety.Unjail {
			return "", fault.New(fault.Refused, "%s is jailed", title).
				Hint("%s, then run %s, or %s: true", remedy.FixNode.As("fix the cause"), remedy.Unjail(roster.OrderOf(n).Name(v.Ordinal)),
					remedy.Field("set", "spec.safety.unjail"))
		}
		return "unjail", nil
	case chain.Waiting:
		return "", fault.New(fault.Refused, "%s is staked but not in the active set: the chain has reached its maximum number of validators", title).
			Hint("%s, or increase the stake", remedy.RaiseMaxValidators.As("raise the chain's maximum number of validators"))
	}
	return "stake", nil
}

// planJoins plans the batches in which validators join, and returns the power afterwards.
func (p *Plan) planJoins(joining []census.Validator, powers []int64, c *census.Census) (now quorum.Power, err error) {
	now = c.Power
	for len(joining) > 0 {
		k := now.StakeBatch(powers)
		if k == 0 {
			return now, RefuseStake(now, powers[0], joining[0].Ordinal, c)
		}
		sum := total(powers[:k])
		after := quorum.Power{Total: now.Total + sum, Live: now.Live + sum}
		p.addBatch(c, joining[:k], now, quorum.Power{Total: now.Total + sum, Live: now.Live}, after)
		joining, powers, now = joining[k:], powers[k:], after
	}
	return now, nil
}

// planDepartures plans the batches in which validators leave.
func (p *Plan) planDepartures(d Departure) error {
	if len(d.leaving) > 0 && len(d.stay) == 0 {
		return fault.New(fault.Refused, "%s to %d would remove the last validator from consensus: the chain would halt permanently",
			p.Operation, p.Wanted).
			Hint("add another validator first: %s", remedy.ScaleN())
	}
	for len(d.leaving) > 0 {
		k := d.Batch()
		if k == 0 {
			return d.Refusal()
		}
		next := d.After(k)
		p.addBatch(d.c, d.leaving[:k], d.power, d.power, next.power)
		d = next
	}
	return nil
}

func (p *Plan) addBatch(c *census.Census, vs []census.Validator, before, during, after quorum.Power) {
	b := Batch{Before: before, During: during, After: after}
	for _, v := range vs {
		b.Ordinals = append(b.Ordinals, v.Ordinal)
		if c.Units.Order.Named() || len(c.Units.Order.Further()) > 0 {
			b.Names = append(b.Names, c.Units.Order.Name(v.Ordinal))
		}
	}
	p.Batches = append(p.Batches, b)
}

func total(powers []int64) (sum int64) {
	for _, p := range powers {
		sum += p
	}
	return sum
}
