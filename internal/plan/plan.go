// Package plan decides which validators join, leave or restart, in which batches, and whether the chain keeps its
// quorum meanwhile. Its input is a census: the observed state of the network's pods and chain at one moment. It
// performs no I/O.
//
// Every batch of a plan satisfies the quorum rules, provided that the census is accurate and every earlier batch was
// verified. The state can change at any time, so the workflow steps plan again before every batch.
//
// An ordinal is the number that identifies a node within its network. "The set" is CometBFT's validator set. Live power
// is the voting power that signs blocks. A node is a chain node, unless it is called a Kubernetes node. The desired
// validators are the validators that the network should have.
package plan

import (
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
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
	// Action is the planned action, such as stake, unjail, unstake, restart or none.
	Action string `json:"transaction"`
}

// Batch is a group of changes that may be in flight together.
type Batch struct {
	Ordinals []int `json:"ordinals"`
	// Names are the nodes' names. They are omitted if the network has only numbered validators.
	Names  []string     `json:"names,omitempty"`
	Before quorum.Power `json:"before"`
	// During is the voting power at the worst moment of the batch. Joining validators are then in the set, but do not
	// sign yet. Leaving validators still sign, because their pods stop only after their removal is verified.
	During quorum.Power `json:"during"`
	After  quorum.Power `json:"after"`
}

// Plan is what an operation will do.
type Plan struct {
	Operation    string   `json:"operation"`
	DesiredCount int      `json:"wanted"`   // validators after the operation
	Replicas     int      `json:"replicas"` // validators that run before the operation
	Height       int64    `json:"height"`
	Changes      []Change `json:"changes"`
	Batches      []Batch  `json:"batches"`
	// PodsToStop are the pods that will be deleted; their volumes and keys stay.
	PodsToStop  []string `json:"removed"`
	PodsToStart []string `json:"added"`
	// Prerequisites lists what a user or another tool must provide before the validators can join.
	Prerequisites []string `json:"missing,omitempty"`
	// IdlePods are pods that keep running without a stake, because a StatefulSet cannot skip an ordinal.
	IdlePods []string `json:"idle,omitempty"`
	// Delegations are the stakes of other accounts that a removal affects.
	Delegations []Delegation `json:"delegations,omitempty"`
	// Domains is the distribution of the voting power over Kubernetes nodes, zones and clusters afterwards. It is not
	// stored in the status.
	Domains []DomainForecast `json:"domains,omitempty"`
	// RollingRestart describes the restarts of a roll (a rolling restart), an upgrade or a key rotation.
	RollingRestart *RollingRestart `json:"rolling,omitempty"`
	// Pause is set if a restart stops the production of blocks.
	Pause *Pause `json:"pause,omitempty"`
	// Handover describes a handover, which moves a consensus key to another signer.
	Handover *KeyHandover `json:"moving,omitempty"`
	// Resync is the chain data that a resync replaces.
	Resync *Resync `json:"resyncing,omitempty"`
	// Recovery describes the restart of a halted chain.
	Recovery *Recovery `json:"recovering,omitempty"`
	// Request has the parameters of a roll or an upgrade. It is recorded before the rest of the plan is made.
	Request *Request `json:"asked,omitempty"`
	// NewKeyAddress is the address of the new consensus key in a key rotation.
	NewKeyAddress string `json:"key,omitempty"`
	// Interval is the average time between blocks, which determines how long the operation waits.
	Interval string `json:"blockInterval"`
	// TrialSeconds is how long the first restarted validator must stay ready, as a test of its new pod, before a
	// rolling restart continues.
	TrialSeconds int32 `json:"trialSeconds,omitempty"`
	// LaterTrialSeconds is the same waiting time for the nodes that restart later. If their times differ, it is the
	// longest.
	LaterTrialSeconds int32 `json:"laterTrialSeconds,omitempty"`
	// Warnings are printed with the plan, and not recorded.
	Warnings []remedy.Advice `json:"-"`
	// EstimatedDuration is the time until the height of an upgrade, or the minimum time for adding or removing
	// validators. The latter is set only if the block interval is at least slowBlockInterval.
	EstimatedDuration string `json:"takes,omitempty"`
}

// Empty reports whether there is nothing to do.
func (p *Plan) Empty() bool {
	return len(p.Changes) == 0 && len(p.PodsToStop) == 0 && len(p.PodsToStart) == 0
}

// JoiningValidators returns the desired validators that are not in the consensus set. It omits those that are already
// bonded and about to enter it, those whose key has moved to another ValidatorNetwork, and those that were unstaked
// outside Rollcall.
func JoiningValidators(observed *census.Census, desired roster.Ordinals) (joining []census.Validator) {
	for _, validator := range observed.Validators {
		unstakedManually := validator.IsChangedManually && !validator.IsStaked()
		if desired.Has(validator.Ordinal) && needsTxToJoin(validator) && !unstakedManually {
			joining = append(joining, validator)
		}
	}
	return joining
}

func needsTxToJoin(validator census.Validator) bool {
	return validator.SetEntry == nil && validator.StakingRecord.Status != chain.Bonded && !validator.HasMovedKey()
}

// JoinPower returns the voting power with which a validator will join. stake is the power of a new stake, which is
// added to any stake that the validator still has. A jailed validator returns with its existing stake only.
func JoinPower(validator census.Validator, stake int64) int64 {
	if validator.StakingRecord.Status != chain.Jailed {
		return stake + validator.StakingRecord.Power
	}
	if validator.StakingRecord.Power == 0 { // not reported by every chain
		return stake
	}
	return validator.StakingRecord.Power
}

// LeavingValidators returns the validators that are not desired and still have a stake, unless they were staked outside
// Rollcall. If the chain's active set is full, some of them may be waiting for a place in it, and those come first. If
// an active validator were unstaked first, a waiting validator would take its place, although it is about to be removed too.
func LeavingValidators(observed *census.Census, desired roster.Ordinals) []census.Validator {
	var waiting, others []census.Validator
	for _, validator := range observed.Validators {
		switch {
		case desired.Has(validator.Ordinal) || !validator.IsStaked() || validator.IsChangedManually:
		case validator.StakingRecord.Status == chain.Waiting:
			waiting = append(waiting, validator)
		default:
			others = append(others, validator)
		}
	}
	return append(waiting, others...)
}

// EnteringOrLeavingValidators returns the validators that are about to enter or leave the set: bonded but not in it yet, or
// unstaked or jailed but still in it. A new change must wait for them.
func EnteringOrLeavingValidators(observed *census.Census) (settling []census.Validator) {
	for _, validator := range observed.Validators {
		switch {
		case validator.SetEntry == nil && validator.StakingRecord.Status == chain.Bonded,
			validator.SetEntry != nil &&
				(validator.StakingRecord.Status == chain.Unstaked || validator.StakingRecord.Status == chain.Unstaking ||
					validator.StakingRecord.Status == chain.Jailed):
			settling = append(settling, validator)
		}
	}
	return settling
}

// RemainingPowers returns the voting power of each member of the set that is not leaving.
func RemainingPowers(observed *census.Census, leaving []census.Validator) (powers []int64) {
	gone := map[string]bool{}
	for _, validator := range leaving {
		gone[validator.Identity.Address] = true
	}
	for _, m := range observed.ConsensusSet.Members {
		if !gone[m.Address] {
			powers = append(powers, m.Power)
		}
	}
	return powers
}

// Powers returns each validator's voting power. Live is 0 for a validator that does not sign.
func Powers(observed *census.Census, validators []census.Validator) (powers []quorum.Power) {
	for _, validator := range validators {
		power := quorum.Power{Total: validator.Power()}
		if observed.CountsAsLive(validator.Identity.Address) {
			power.Live = power.Total
		}
		powers = append(powers, power)
	}
	return powers
}

// FaultBudget returns spec.safety.faultBudget: how many validators may fail during a change without halting the chain.
// The default is 1.
func FaultBudget(s v1alpha1.SafetySpec) int {
	if s.FaultBudget == nil {
		return 1
	}
	return int(*s.FaultBudget)
}

// HasUnstakedReplacement reports whether one validator is being replaced with another, and the successor has no stake
// yet. That is the case if a removed validator still has its stake, and a validator that should join has none.
func HasUnstakedReplacement(observed *census.Census, desired roster.Ordinals) bool {
	layout, members := observed.NodeStates.Layout, observed.NodeStates.Layout.Members()
	isRemovedWithStake := func(validator census.Validator) bool {
		removed := layout.IsRetired(validator.Ordinal) || layout.HasMembers() && !members.Has(validator.Ordinal)
		return (validator.SetEntry != nil || validator.IsStaked()) && removed && !validator.IsChangedManually
	}
	// A successor does not count if it is jailed, or waits for a place in the full set. It already has its stake, and a
	// scale-up may be unable to bring it into the set.
	needsStake := func(validator census.Validator) bool {
		return !validator.IsStaked() && (validator.StakingRecord.Status == chain.Unstaked || !guardswitch.DisabledByTest("unbonding-successor"))
	}
	return slices.ContainsFunc(observed.Validators, isRemovedWithStake) &&
		slices.ContainsFunc(JoiningValidators(observed, desired), needsStake) && !guardswitch.DisabledByTest("replacement-first")
}

// CheckReplacementsStaked returns an error if a removal would also unstake a validator whose replacement has no stake
// yet. named are the validators that the user has asked to remove; it is empty for a scale-down.
func CheckReplacementsStaked(op string, observed *census.Census, desired roster.Ordinals, named []string) error {
	if operation.Get(op).Stakes || !HasUnstakedReplacement(observed, desired) {
		return nil
	}
	for _, validator := range LeavingValidators(observed, desired) {
		name := observed.NodeStates.Layout.Name(validator.Ordinal)
		if len(named) == 0 && observed.NodeStates.Layout.IsRetired(validator.Ordinal) {
			return fault.New(fault.Refused, "this scale-down would unstake %s, whose replacement has no stake yet", name).
				WithAdvice("to accept that, run %s; otherwise finish the replacement first: %s", remedy.Remove(name), remedy.Replace(name))
		}
		if len(named) > 0 && validator.SetEntry != nil && !slices.Contains(named, name) {
			return fault.New(fault.Refused, "this removal would also unstake %s, whose replacement has no stake yet", name).
				WithAdvice("to accept that, name %s too; otherwise finish the replacement first: %s", name, remedy.Replace(name))
		}
	}
	return nil
}

// CheckScaleDirection returns an error if a scale-up would lower the number of validators, or a scale-down would raise
// it.
//
// There is one exception. While a validator is being replaced, the old and the new pod both run, so there are more pods
// than desired. A scale-up may still stake the new validator, because a scale-up stops no pod.
func CheckScaleDirection(op string, observed *census.Census, desired roster.Ordinals) error {
	switch count, running := len(desired), observed.CurrentValidatorCount(); {
	case operation.Get(op).OnlyStakes() && count < running && !HasUnstakedReplacement(observed, desired):
		return fault.New(fault.Config, "scale-up to %d: %d validators are already running", count, running).
			WithAdvice("use scale-down to lower the number: %s", remedy.Scale(count))
	case operation.Get(op).ScalesDown() && count > running:
		return fault.New(fault.Config, "scale-down to %d: only %d validators are running", count, running).
			WithAdvice("use scale-up to raise the number: %s", remedy.Scale(count))
	}
	return nil
}

// Make plans an operation that adds or removes validators. stakePower is the voting power of one new stake.
func Make(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, op string, desired roster.Ordinals, stakePower int64) (*Plan, error) {
	p := &Plan{
		Operation:    op,
		DesiredCount: len(desired),
		Replicas:     observed.CurrentValidatorCount(),
		Height:       observed.Height,
		Interval:     observed.BlockInterval.Round(time.Millisecond).String(),
	}
	if err := CheckScaleDirection(op, observed, desired); err != nil {
		return nil, err
	}
	if err := requireStakedAreListed(observed); err != nil {
		return nil, err
	}
	if err := CheckStatefulSetsMayStart(vnet, observed.NodeStates, desired); err != nil {
		return nil, err
	}
	if err := RequireStakingChain(op, observed, desired); err != nil {
		return nil, err
	}
	p.addPodChanges(observed, desired)
	powerAfterJoins, joinPowers := observed.Power, []int64(nil)
	if operation.Get(op).Stakes {
		joining := JoiningValidators(observed, desired)
		for _, validator := range joining {
			tx, err := JoinTransaction(vnet, validator)
			if err != nil && operation.Get(op).OnlyStakes() && IsHaltedWithMissingPods(vnet, observed, desired) {
				return p, nil // start the missing pods first; the workflow step "stake" reports the error afterwards
			}
			if err != nil {
				return nil, err
			}
			joinPowers = append(joinPowers, JoinPower(validator, stakePower))
			p.addChange(observed, validator, tx, joinPowers[len(joinPowers)-1])
		}
		var err error
		if powerAfterJoins, err = p.planJoins(p.powerBeforeJoins(observed, desired), joining, joinPowers, observed); err != nil {
			return p, err
		}
	}
	if !operation.Get(op).OnlyStakes() {
		leaving := LeavingValidators(observed, desired)
		for _, validator := range leaving {
			p.addChange(observed, validator, "unstake", validator.Power())
		}
		if err := p.planDepartures(NewDeparture(vnet, observed, leaving).afterJoining(powerAfterJoins, joinPowers)); err != nil {
			return p, err
		}
	}
	p.estimateDuration(vnet, observed)
	return p, nil
}

// requireStakedAreListed returns an error if a staked validator was removed from spec.workload.names. Its stake would no
// longer be managed.
func requireStakedAreListed(observed *census.Census) error {
	for _, validator := range observed.Validators {
		if observed.NodeStates.Layout.IsUnlisted(validator.Ordinal) && validator.IsStaked() {
			return fault.New(fault.Config, "%s is staked, but not listed in spec.workload.names", observed.DisplayName(validator.Ordinal)).
				WithAdvice("add the name to the list again, then run: %s", remedy.Remove(observed.NodeStates.Layout.Name(validator.Ordinal)))
		}
	}
	return nil
}

// addPodChanges describes which pods start and stop, and which pods keep running without a stake.
func (p *Plan) addPodChanges(observed *census.Census, desired roster.Ordinals) {
	layout, expected, after := observed.NodeStates.Layout, observed.NodeStates.ExpectedValidators(), observed.NodeStates.ValidatorsAfterScaling(desired)
	for _, ordinal := range after.Without(expected) {
		p.PodsToStart = append(p.PodsToStart, layout.Name(ordinal))
	}
	if !operation.Get(p.Operation).OnlyStakes() { // an operation that only stakes stops no pod
		for _, ordinal := range expected.Without(after) {
			p.PodsToStop = append(p.PodsToStop, layout.Name(ordinal))
		}
	}
	if observed.NodeStates.SharedStatefulSet != nil {
		for _, ordinal := range after.Without(desired) {
			p.IdlePods = append(p.IdlePods, layout.Name(ordinal))
		}
	}
	for _, ordinal := range desired {
		noPodReason := observed.NodeStates.ByOrdinal[ordinal].NoPodReason
		if noPodReason != "" &&
			!after.Has(ordinal) && (observed.Get(ordinal) == nil || !observed.Get(ordinal).HasMovedKey()) {
			p.Prerequisites = append(p.Prerequisites, noPodReason)
		}
	}
}

func (p *Plan) addChange(observed *census.Census, validator census.Validator, action string, power int64) {
	if roster.IsAuxiliary(validator.Ordinal) {
		power = 0 // the power is listed only with the validator's primary node
	}
	state := string(validator.StakingRecord.Status)
	if validator.IsFollower() {
		state = "Follower"
	}
	p.Changes = append(p.Changes, Change{validator.Ordinal, observed.NodeStates.Layout.Name(validator.Ordinal),
		validator.Identity.Address, power, state, action})
}

// slowBlockInterval is the block interval from which a plan includes an estimate of its duration.
const slowBlockInterval = 5 * time.Second

// BatchBlocks is the minimum number of blocks for a batch: one to include the transactions, two until the set
// changes, and three signed blocks before the next batch.
const BatchBlocks = 1 + 2 + 3

// estimateDuration sets EstimatedDuration to the minimum duration of all batches. After the last batch, the operation
// waits for census.RequiredSignedBlocks signed blocks, of which BatchBlocks already includes three.
func (p *Plan) estimateDuration(vnet *v1alpha1.ValidatorNetwork, observed *census.Census) {
	if observed.BlockInterval < slowBlockInterval || len(p.Batches) == 0 {
		return
	}
	p.EstimatedDuration = census.FormatBlocks(BatchBlocks*len(p.Batches)+max(0, census.RequiredSignedBlocks(vnet)-3), observed.BlockInterval)
}

// JoinTransaction returns the transaction that brings a validator into the set, "stake" or "unjail", or an error if
// neither is allowed.
func JoinTransaction(vnet *v1alpha1.ValidatorNetwork, validator census.Validator) (string, error) {
	displayName := roster.LayoutOf(vnet).DisplayName(validator.Ordinal)
	switch validator.StakingRecord.Status {
	case chain.Tombstoned:
		return "", tombstonedError(roster.LayoutOf(vnet), validator.Ordinal)
	case chain.Jailed:
		if !vnet.Spec.Safety.Unjail && validator.Pod == nil { // the unjail command would not start the pod, so do not suggest it
			return "", fault.New(fault.Refused, "%s is jailed", displayName).
				WithAdvice("to start its pod and unjail it, %s: true, and %s", remedy.SetFieldTask("set", "spec.safety.unjail"), remedy.RunCommandAgain)
		}
		if !vnet.Spec.Safety.Unjail {
			return "", fault.New(fault.Refused, "%s is jailed", displayName).
				WithAdvice("%s, then run %s, or %s: true", remedy.FixNode.WithText("fix the cause"),
					remedy.Unjail(roster.LayoutOf(vnet).Name(validator.Ordinal)),
					remedy.SetFieldTask("set", "spec.safety.unjail"))
		}
		return "unjail", nil
	case chain.Waiting:
		return "", fault.New(fault.Refused, "%s is staked but not in the active set: the chain has reached its maximum number of validators", displayName).
			WithAdvice("%s, or increase the stake", remedy.RaiseMaxValidators.WithText("raise the chain's maximum number of validators"))
	}
	return "stake", nil
}

// powerBeforeJoins returns the voting power before the first batch of joining validators. A scale-up first starts the
// missing pods of the set's members and waits for their nodes, so those members count as live. The workflow step
// "stake" sends nothing until enough power really signs.
func (p *Plan) powerBeforeJoins(observed *census.Census, desired roster.Ordinals) quorum.Power {
	power := observed.Power
	if !operation.Get(p.Operation).OnlyStakes() {
		return power
	}
	for _, validator := range observed.Validators {
		isStarted := desired.Has(validator.Ordinal) && slices.Contains(p.PodsToStart, observed.NodeStates.Layout.Name(validator.Ordinal))
		if isStarted && validator.SetEntry != nil && !observed.CountsAsLive(validator.Identity.Address) {
			power.Live += validator.Power()
		}
	}
	return power
}

// planJoins plans the batches in which validators join, and returns the power afterwards.
func (p *Plan) planJoins(current quorum.Power, joining []census.Validator, powers []int64, observed *census.Census) (quorum.Power, error) {
	for len(joining) > 0 {
		batchSize := current.StakeBatchSize(powers)
		if batchSize == 0 {
			return current, UnsafeStakeError(current, powers[0], joining[0].Ordinal, observed)
		}
		sum := sumPowers(powers[:batchSize])
		after := quorum.Power{Total: current.Total + sum, Live: current.Live + sum}
		p.addBatch(observed, joining[:batchSize], current, quorum.Power{Total: current.Total + sum, Live: current.Live}, after)
		joining, powers, current = joining[batchSize:], powers[batchSize:], after
	}
	return current, nil
}

// planDepartures plans the batches in which validators leave.
func (p *Plan) planDepartures(departure Departure) error {
	if len(departure.leaving) > 0 && len(departure.remainingPowers) == 0 {
		return fault.New(fault.Refused, "%s to %d would remove the last validator from consensus: the chain would halt permanently",
			p.Operation, p.DesiredCount).
			WithAdvice("add another validator first: %s", remedy.ScaleN())
	}
	for len(departure.leaving) > 0 {
		batchSize := departure.NextBatchSize()
		if batchSize == 0 {
			return departure.RefusalError()
		}
		next := departure.After(batchSize)
		p.addBatch(departure.observed, departure.leaving[:batchSize], departure.power, departure.power, next.power)
		departure = next
	}
	return nil
}

func (p *Plan) addBatch(observed *census.Census, validators []census.Validator, before, during, after quorum.Power) {
	batch := Batch{Before: before, During: during, After: after}
	for _, validator := range validators {
		batch.Ordinals = append(batch.Ordinals, validator.Ordinal)
		if observed.NodeStates.Layout.HasNamedValidators() || len(observed.NodeStates.Layout.AuxiliaryNodes()) > 0 {
			batch.Names = append(batch.Names, observed.NodeStates.Layout.Name(validator.Ordinal))
		}
	}
	p.Batches = append(p.Batches, batch)
}

func sumPowers(powers []int64) (sum int64) {
	for _, p := range powers {
		sum += p
	}
	return sum
}
