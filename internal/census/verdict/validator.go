package verdict

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file classifies each validator of a network by comparing its desired state with a census.

// SigningState classifies a validator by comparing its actual state with its desired state.
type SigningState string

// The signing states.
const (
	// Signing means that the validator is in the consensus set and signs.
	Signing SigningState = "Signing"
	// Joining means that an operation is staking the validator, or that it has just entered the set and does not sign
	// yet.
	Joining SigningState = "Joining"
	// NotSigning means that the validator is in the set, but does not sign. On a halted chain, it applies only to a
	// validator with a fault of its own.
	NotSigning SigningState = "Silent"
	// MissingFromSet means that a desired validator is outside the set: it is jailed, tombstoned, not staked, or
	// displaced by validators with more stake.
	MissingFromSet SigningState = "Missing"
	// AwaitingBlocks means that the validator is in the set and has no known fault, while the chain is halted or its
	// state is unknown.
	AwaitingBlocks SigningState = "Waiting"
	// NotRequired means that the validator need not sign: it was removed, or its key has moved to another
	// ValidatorNetwork on the same chain.
	NotRequired SigningState = "Released"
)

// Validator is the evaluated state of one validator.
type Validator struct {
	Ordinal      int
	Name         string
	Address      string // empty if the validator does not exist yet
	Power        int64  // 0 outside the consensus set
	SigningState SigningState
	Stake        chain.Status
	// PodReady is true if one of the validator's nodes has a ready pod.
	PodReady bool
	// Unverified is true for a validator that has just joined the set, and has yet to sign spec.safety.signedBlocks
	// blocks.
	Unverified bool
	Finding    diag.Finding
}

// IsSigning reports whether the validator signs now.
func (v Validator) IsSigning() bool { return v.SigningState == Signing }

// IsFailing reports whether the validator should sign, but does not because of a fault of its own. It stays true when
// the chain jails the validator for downtime.
func (v Validator) IsFailing() bool {
	return v.SigningState == NotSigning || v.SigningState == MissingFromSet
}

// IsJailed reports whether a validator that should sign is jailed or tombstoned.
func (v Validator) IsJailed() bool {
	return v.SigningState != NotRequired && (v.Stake == chain.Jailed || v.Stake == chain.Tombstoned)
}

// HasProblem reports whether the validator's Finding (its health, with advice) should be shown to the user.
func (v Validator) HasProblem() bool {
	switch v.SigningState {
	case Signing:
		return v.Finding.Severity != diag.OK
	case Joining:
		return census.NeedsAttention(v.Finding)
	default:
		return v.IsFailing()
	}
}

// classifier determines the SigningState of each validator.
type classifier struct {
	network    *v1alpha1.ValidatorNetwork
	census     *census.Census
	options    Options
	chainState State // Healthy if the chain produces blocks; otherwise Halted or Unknown
}

func (cl classifier) classifyValidators(desiredCount int) (all []Validator) {
	c := cl.census
	layout := roster.LayoutOf(cl.network).WithFirstOrdinal(c.NodeStates.Layout.FirstOrdinal())
	desiredOrdinals := desiredValidators(c, layout, desiredCount)
	actualValidators := slices.Clone(c.Validators)
	for _, ordinal := range desiredOrdinals {
		if c.Get(ordinal) == nil {
			actualValidators = append(actualValidators, census.Validator{Ordinal: ordinal, StakingRecord: chain.StakingRecord{Status: chain.Unstaked}})
		}
	}
	slices.SortFunc(actualValidators, func(a, b census.Validator) int { return a.Ordinal - b.Ordinal })
	for _, actual := range actualValidators {
		validator := Validator{
			Ordinal: actual.Ordinal, Name: layout.Name(actual.Ordinal), Address: actual.Identity.Address, Power: actual.Power(),
			Stake: actual.StakingRecord.Status, PodReady: hasReadyPod(c, actual),
			SigningState: cl.signingState(actual, desiredOrdinals.Has(actual.Ordinal)),
			Unverified:   actual.SetEntry != nil && c.IsUnverifiedNewcomer(actual.Identity.Address, census.RequiredSignedBlocks(cl.network)),
		}
		validator.Finding = cl.finding(validator, actual)
		if cl.chainState == Halted && validator.SigningState == AwaitingBlocks && census.NeedsAttention(validator.Finding) {
			validator.SigningState = NotSigning
		}
		all = append(all, validator)
	}
	return all
}

func (cl classifier) finding(validator Validator, actual census.Validator) diag.Finding {
	if cl.options.FindingFor != nil {
		return cl.options.FindingFor(validator)
	}
	healthFinding := cl.census.Finding(cl.network, cl.census.WorkingNodeOf(actual))
	if keyFinding, found := cl.census.KeyFinding(cl.network, actual); found && healthFinding.Severity == diag.OK {
		return keyFinding
	}
	return healthFinding
}

// desiredValidators returns the validators that belong in the consensus set. Normally they follow from status.members,
// the list of the network's validators. Until an operation has written that list, the function takes the validators
// that already have a stake, and adds others in order until there are desiredCount.
func desiredValidators(observed *census.Census, layout roster.Layout, desiredCount int) roster.Ordinals {
	planned, _ := layout.ValidatorsForCount(desiredCount) // an operation reports the error if too few validators are listed
	if layout.HasMembers() {
		return planned
	}
	var staked roster.Ordinals
	for _, validator := range observed.Validators {
		hasPlace := validator.SetEntry != nil || validator.IsStaked() || validator.HasMovedKey()
		if hasPlace && !layout.IsRetired(validator.Ordinal) {
			staked = append(staked, validator.Ordinal)
		}
	}
	candidates := planned.Without(staked)
	missingCount := min(max(0, desiredCount-len(staked)), len(candidates))
	return staked.Union(candidates[:missingCount])
}

func (cl classifier) signingState(validator census.Validator, isDesired bool) SigningState {
	switch {
	case validator.SetEntry == nil && (!isDesired || validator.HasMovedKey()):
		return NotRequired
	case validator.SetEntry == nil && cl.isBeingStaked(validator):
		return Joining
	case validator.SetEntry == nil:
		return MissingFromSet
	case cl.chainState != Healthy:
		return AwaitingBlocks
	case cl.census.IsSigning(validator):
		return Signing
	case cl.census.JoinedRecently(validator.Identity.Address):
		return Joining
	}
	return NotSigning
}

// isBeingStaked reports whether a running operation is bringing a validator into the set.
func (cl classifier) isBeingStaked(validator census.Validator) bool {
	op := cl.network.Status.LastOperation
	// RunEnded means that the operation has ended, although the status still shows it as running.
	if op == nil || op.Phase != v1alpha1.OperationRunning || cl.options.RunEnded {
		return false
	}
	kind := operation.Get(op.Type)
	switch validator.StakingRecord.Status {
	case chain.Jailed, chain.Tombstoned, chain.Waiting:
		return false
	case chain.Bonded: // a bonded validator enters the consensus set two blocks later
		return (kind.Stakes || kind.Unjails) && !cl.hasDroppedOut(validator)
	default:
		return kind.Stakes
	}
}

// hasDroppedOut reports whether a validator has only just left the consensus set. The caller has found it outside the
// set, but status.roster records that it joined at an earlier height, and does not record yet that it has left. Its
// staking record may be outdated too, and still show it as bonded. Such a validator must not be taken for one that is
// about to join.
func (cl classifier) hasDroppedOut(validator census.Validator) bool {
	return slices.ContainsFunc(cl.network.Status.Roster, func(e v1alpha1.RosterEntry) bool {
		return int(e.Ordinal) == validator.Ordinal && e.LeftHeight == 0 &&
			e.JoinedHeight > 0 && e.JoinedHeight < cl.census.ConsensusSet.Height
	})
}

func hasReadyPod(observed *census.Census, validator census.Validator) bool {
	return slices.ContainsFunc(observed.NodesOf(validator), func(node census.Validator) bool { return workload.IsReady(node.Pod) })
}
