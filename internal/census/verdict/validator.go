package verdict

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file classifies each validator of a network by comparing its desired state with a census, the observed state
// of the pods and the chain at one moment. A validator is identified by its ordinal, its number in the network.

// SigningState classifies a validator by comparing its actual state with its desired state.
type Standing string

// The signing states.
const (
	// Signing means that the validator is in the consensus set and signs.
	Signing Standing = "Signing"
	// Joining means that an operation is staking the validator, or that it has just entered the set and does not sign
	// yet.
	Joining Standing = "Joining"
	// NotSigning means that the validator is in the set, but does not sign. On a halted chain, it applies only to a
	// validator with a fault of its own.
	Silent Standing = "Silent"
	// MissingFromSet means that a desired validator is outside the set: it is jailed, tombstoned, not staked, or
	// displaced by validators with more stake.
	Missing Standing = "Missing"
	// AwaitingBlocks means that the validator is in the set and has no known fault, while the chain is halted or its
	// state is unknown.
	Waiting Standing = "Waiting"
	// NotRequired means that the validator need not sign: it was removed, or another network has its key.
	Released Standing = "Released"
)

// Validator is the evaluated state of one validator.
type Validator struct {
	Ordinal  int
	Name     string
	Address  string // empty if the validator does not exist yet
	Power    int64  // 0 outside the consensus set
	Standing Standing
	Stake    chain.Status
	// PodReady is true if one of the validator's nodes has a ready pod.
	PodReady bool
	// Unverified is true for a validator that has just joined the set, and has yet to sign spec.safety.signedBlocks
	// blocks.
	Unverified bool
	Finding    census.Finding
}

// IsSigning reports whether the validator signs now.
func (v Validator) Signs() bool { return v.Standing == Signing }

// ShouldSign reports whether the validator should sign now.
func (v Validator) Expected() bool { return v.Standing != Joining && v.Standing != Released }

// IsFailing reports whether the validator should sign, but does not because of a fault of its own. It stays true when
// the chain jails the validator for downtime.
func (v Validator) Failing() bool { return v.Standing == Silent || v.Standing == Missing }

// IsJailed reports whether a validator that should sign is jailed or tombstoned.
func (v Validator) Jailed() bool {
	return v.Standing != Released && (v.Stake == chain.Jailed || v.Stake == chain.Tombstoned)
}

// HasProblem reports whether the validator's Finding (its health, with advice) should be shown to the user.
func (v Validator) HasProblem() bool {
	switch v.Standing {
	case Signing:
		return v.Finding.State != census.Healthy
	case Joining:
		return v.Finding.NeedsAttention()
	default:
		return v.Failing()
	}
}

// classifier determines the SigningState of each validator.
type classifier struct {
	network *v1alpha1.ValidatorNetwork
	census  *census.Census
	options Options
	chain   State // Healthy if it produces blocks
}

func (cl classifier) validators(desiredCount int) (all []Validator) {
	c := cl.census
	layout := roster.OrderOf(cl.network).StartingAt(c.Units.Order.Start())
	desiredOrdinals := wantedValidators(c, layout, desiredCount)
	actualValidators := slices.Clone(c.Validators)
	for _, ordinal := range desiredOrdinals {
		if c.Get(ordinal) == nil {
			actualValidators = append(actualValidators, census.Validator{Ordinal: ordinal, Record: chain.Record{Status: chain.Unstaked}})
		}
	}
	slices.SortFunc(actualValidators, func(a, b census.Validator) int { return a.Ordinal - b.Ordinal })
	for _, actual := range actualValidators {
		validator := Validator{
			Ordinal: actual.Ordinal, Name: layout.Name(actual.Ordinal), Address: actual.Identity.Address, Power: actual.Power(),
			Stake: actual.Record.Status, PodReady: hasReadyPod(c, actual),
			Standing:   cl.standing(actual, desiredOrdinals.Has(actual.Ordinal)),
			Unverified: actual.Member != nil && c.Unproven(actual.Identity.Address, census.ProofBlocks(cl.network)),
		}
		validator.Finding = cl.finding(validator, actual)
		if cl.chain == Halted && validator.Standing == Waiting && validator.Finding.NeedsAttention() {
			validator.Standing = Silent
		}
		all = append(all, validator)
	}
	return all
}

func (cl classifier) finding(validator Validator, actual census.Validator) census.Finding {
	if cl.options.Explain != nil {
		return cl.options.Explain(validator)
	}
	healthFinding := cl.census.Finding(cl.network, cl.census.Serving(actual))
	if keyFinding, found := cl.census.KeyFinding(cl.network, actual); found && healthFinding.State == census.Healthy {
		return keyFinding
	}
	return healthFinding
}

// desiredValidators returns the validators that belong in the consensus set. Until the first operation has recorded
// status.members, it prefers the listed validators that have a stake.
func wantedValidators(observed *census.Census, layout roster.Order, desiredCount int) roster.Ordinals {
	planned, _ := layout.First(desiredCount) // an operation reports the error if too few validators are listed
	if layout.HasMembers() {
		return planned
	}
	var staked roster.Ordinals
	for _, validator := range observed.Validators {
		hasPlace := validator.Member != nil || validator.Staked() || validator.Elsewhere()
		if hasPlace && !layout.IsRetired(validator.Ordinal) {
			staked = append(staked, validator.Ordinal)
		}
	}
	candidates := planned.Without(staked)
	missingCount := min(max(0, desiredCount-len(staked)), len(candidates))
	return staked.And(candidates[:missingCount])
}

func (cl classifier) standing(validator census.Validator, isDesired bool) Standing {
	switch {
	case validator.Member == nil && (!isDesired || validator.Elsewhere()):
		return Released
	case validator.Member == nil && cl.isBeingStaked(validator):
		return Joining
	case validator.Member == nil:
		return Missing
	case cl.chain != Healthy:
		return Waiting
	case cl.census.Signs(validator):
		return Signing
	case cl.census.Joined(validator.Identity.Address):
		return Joining
	}
	return Silent
}

// isBeingStaked reports whether a running operation is bringing a validator into the set.
func (cl classifier) isBeingStaked(validator census.Validator) bool {
	op := cl.network.Status.LastOperation
	if op == nil || op.Phase != v1alpha1.OperationRunning || cl.options.RunEnded {
		return false
	}
	kind := operation.Of(op.Type)
	switch validator.Record.Status {
	case chain.Jailed, chain.Tombstoned, chain.Waiting:
		return false
	case chain.Bonded: // a bonded validator enters the consensus set two blocks later
		return (kind.Stakes || kind.Unjails) && !cl.hasDroppedOut(validator)
	default:
		return kind.Stakes
	}
}

// hasDroppedOut reports whether status.roster records that a validator had already joined the set. If it is no
// longer in the set, its staking record may be outdated.
func (cl classifier) hasDroppedOut(validator census.Validator) bool {
	return slices.ContainsFunc(cl.network.Status.Roster, func(e v1alpha1.RosterEntry) bool {
		return int(e.Ordinal) == validator.Ordinal && e.LeftHeight == 0 &&
			e.JoinedHeight > 0 && e.JoinedHeight < cl.census.Set.Height
	})
}

func hasReadyPod(observed *census.Census, validator census.Validator) bool {
	return slices.ContainsFunc(observed.NodesOf(validator), func(node census.Validator) bool { return workload.Ready(node.Pod) })
}
