// Package verdict evaluates the health of a whole network: which validators should sign, which of them do, and how
// many more may fail. Its input is one census, the observed state of the pods and the chain at one moment. A finding
// is a validator's problem, with advice for the user.
//
// The status command, the web dashboard, the Ready condition and the metrics all present a Verdict, and never
// evaluate signatures themselves. Evaluate is a pure function, so their results for the same census cannot disagree.
package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/halt"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/diag"
)

// MaxAge is the age above which a census is too old to show the present state.
const MaxAge = 2 * time.Minute

// State summarizes a verdict.
type State string

// The states.
const (
	// Healthy means that every validator that should sign does, and that none has a finding.
	Healthy State = "Healthy"
	// Degraded means that the chain produces blocks, but a validator fails or has a finding.
	Degraded State = "Degraded"
	// Halted means that the chain produces no blocks.
	Halted State = "Halted"
	// Unknown means that the observation is missing, old or incomplete.
	Unknown State = "Unknown"
)

// States lists every state.
var States = []State{Healthy, Degraded, Halted, Unknown}

// The reasons for the state Unknown, besides census.ReasonClusterUnknown.
const (
	ReasonNoCensus  diag.Reason = "NoCensus"  // the network could not be observed
	ReasonOutdated  diag.Reason = "Outdated"  // the census is older than MaxAge
	ReasonNoCommits diag.Reason = "NoCommits" // the census has no commit with signatures
	// ReasonBlockOverdue means that the ready pods lack a quorum, and that the next block is late, but not late enough for a halt.
	ReasonBlockOverdue diag.Reason = "BlockOverdue"
)

// Verdict is the evaluated state of a network. External validators that do not sign affect only Power and
// TolerableFailures, and not State.
type Verdict struct {
	State  State
	Reason diag.Reason
	// SignersKnown is false if it is unknown who signs. No validator then counts as Signing, and TolerableFailures is
	// 0.
	SignersKnown bool
	Height       int64
	DesiredCount int
	Chain        diag.Finding // the health of the chain itself
	// Validators are sorted by ordinal. They include desired validators that do not exist yet.
	Validators []Validator

	// Power is the voting power of the consensus set. Power.Live is the part that signs, and is 0 unless the chain is
	// known to produce blocks.
	Power quorum.Power
	// ReadyValidators are this network's validators in the consensus set that have a ready pod, and the external
	// validators that signed the last commits. ReadyPower is their voting power.
	ReadyValidators []chain.SetMember
	ReadyPower      quorum.Power
	// VerifiedSigners are the signing validators, except newcomers that have not signed enough blocks yet. They are
	// sorted by ascending power.
	VerifiedSigners []chain.SetMember
	// TolerableFailures is how many VerifiedSigners may fail before the chain halts, if those with the most power
	// fail first.
	TolerableFailures int
	// ExternalCount counts the validators in the set that this network does not manage. ExternalSigningCount counts
	// how many of them sign.
	ExternalCount, ExternalSigningCount int
}

// Options describe the circumstances of a census.
type Options struct {
	// Now is the time at which the verdict is presented. The zero value is the time of the census.
	Now time.Time
	// RunEnded is true if the status still shows a running operation, but the network's lock shows that the operation
	// has ended.
	RunEnded bool
	// LacksPodData is true if the census has no information on pods.
	LacksPodData bool
	// HasUnknownPods is true if the census lacks some pods without recording that their cluster is unreadable.
	HasUnknownPods bool
	// FindingFor, if set, supplies each validator's finding in place of the census. Set it if the census lacks the RPC
	// status of the chain nodes.
	FindingFor func(Validator) diag.Finding
}

// Evaluate evaluates a network against a desired validator count. The census may be nil.
func Evaluate(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, desiredCount int, o Options) Verdict {
	if observed == nil {
		return Verdict{State: Unknown, Reason: ReasonNoCensus, DesiredCount: desiredCount}
	}
	result := Verdict{Height: observed.Height, DesiredCount: desiredCount, Chain: observed.ChainFinding(vnet), ReadyValidators: readyValidators(observed)}
	result.Power.Total = observed.ConsensusSet.TotalPower()
	result.ReadyPower = quorum.Power{Total: result.Power.Total, Live: chain.Set{Members: result.ReadyValidators}.TotalPower()}
	podsKnown := !o.LacksPodData && !o.HasUnknownPods && len(observed.NodeStates.UnreadableNodes()) == 0
	if result.Chain.Severity != diag.Failed && podsKnown && !result.ReadyPower.HasQuorum() && isBlockLaterThan(observed, halt.Suspected) {
		result.Chain = census.LostQuorumFinding(observed.Height)
	}
	result.State, result.Reason = result.chainProgress(observed, o)
	result.SignersKnown = result.State != Unknown
	producing := result.State == Healthy
	result.Validators = classifier{network: vnet, census: observed, options: o, chainState: result.State}.classifyValidators(desiredCount)
	result.countConsensusSet(observed, producing)
	if producing {
		result.State, result.Reason = result.health()
	}
	return result
}

// chainProgress returns Healthy if the census shows a chain that produces blocks now.
func (v Verdict) chainProgress(observed *census.Census, options Options) (State, diag.Reason) {
	switch {
	case !options.Now.IsZero() && options.Now.Sub(observed.TakenAt) > MaxAge:
		return Unknown, ReasonOutdated
	case v.Chain.Severity == diag.Failed:
		return Halted, v.Chain.Reason
	case len(observed.Commits) == 0:
		return Unknown, ReasonNoCommits
	case IsBlockOverdue(observed) && !options.LacksPodData && !v.ReadyPower.HasQuorum():
		// The last commits may be from before the pods failed, and do not show who signs now. Both signs are required,
		// because a wrong clock can make a block seem overdue on a working chain.
		return Unknown, ReasonBlockOverdue
	}
	return Healthy, census.ReasonSigning
}

// IsBlockOverdue reports whether the next block is so late that the last commits may no longer show who signs.
func IsBlockOverdue(observed *census.Census) bool { return isBlockLaterThan(observed, halt.Overdue) }

func isBlockLaterThan(observed *census.Census, threshold halt.Threshold) bool {
	if observed.Progress != census.ChainProducing || observed.BlockTime.IsZero() || len(observed.Commits) == 0 {
		return false
	}
	const reportsPhase = true // selects the threshold for chains that report their consensus phase
	return observed.TakenAt.Sub(observed.BlockTime) > threshold.Duration(chain.MedianInterval(observed.Commits), reportsPhase)
}

// health returns the state of a network whose chain produces blocks.
func (v Verdict) health() (State, diag.Reason) {
	var knownFailures []diag.Finding
	problems := v.ValidatorsWithProblems()
	for _, validator := range problems {
		if validator.IsFailing() || validator.Finding.Reason != census.ReasonClusterUnknown {
			knownFailures = append(knownFailures, validator.Finding)
		}
	}
	switch {
	case len(knownFailures) > 0:
		return Degraded, census.MostImportantFinding(knownFailures).Reason
	case len(problems) > 0:
		return Unknown, census.ReasonClusterUnknown
	case v.Count(Signing) == 0:
		return Degraded, census.ReasonNotStaked
	}
	return Healthy, census.ReasonSigning
}

// countConsensusSet sums the signing power of the consensus set, including external validators, and derives
// TolerableFailures.
func (v *Verdict) countConsensusSet(observed *census.Census, producing bool) {
	managed := map[string]Validator{}
	for _, validator := range v.Validators {
		if validator.Power > 0 {
			managed[validator.Address] = validator
		}
	}
	var powers []int64
	for _, setEntry := range observed.ConsensusSet.Members {
		validator, isManaged := managed[setEntry.Address]
		signs := producing && observed.CountsAsLive(setEntry.Address)
		if !isManaged {
			v.ExternalCount++
		}
		if !signs {
			continue
		}
		v.Power.Live += setEntry.Power
		if !isManaged {
			v.ExternalSigningCount++
		}
		if !validator.Unverified {
			v.VerifiedSigners, powers = append(v.VerifiedSigners, setEntry), append(powers, setEntry.Power)
		}
	}
	slices.SortStableFunc(v.VerifiedSigners, func(a, b chain.SetMember) int { return cmp.Compare(a.Power, b.Power) })
	v.TolerableFailures = v.VerifiedPower().ToleratedFailures(powers)
}

func readyValidators(observed *census.Census) (result []chain.SetMember) {
	ready := map[string]bool{}
	for _, validator := range observed.Validators {
		if validator.SetEntry != nil {
			ready[validator.Identity.Address] = hasReadyPod(observed, validator)
		}
	}
	for _, setEntry := range observed.ConsensusSet.Members {
		isReady, isManaged := ready[setEntry.Address]
		if isReady || !isManaged && observed.CountsAsLive(setEntry.Address) {
			result = append(result, setEntry)
		}
	}
	return result
}

// VerifiedPower is like Power, but does not count unverified newcomers as signing.
func (v Verdict) VerifiedPower() quorum.Power {
	return quorum.Power{Total: v.Power.Total, Live: chain.Set{Members: v.VerifiedSigners}.TotalPower()}
}

// Count returns the number of validators that are in one of the given states.
func (v Verdict) Count(states ...SigningState) (count int) {
	for _, validator := range v.Validators {
		if slices.Contains(states, validator.SigningState) {
			count++
		}
	}
	return count
}

// ExpectedSignerCount returns the number of validators that should sign now.
func (v Verdict) ExpectedSignerCount() int { return len(v.Validators) - v.Count(Joining, NotRequired) }

// Get returns the validator with an ordinal; the zero value if there is none.
func (v Verdict) Get(ordinal int) Validator {
	i, found := slices.BinarySearchFunc(v.Validators, ordinal, func(validator Validator, o int) int { return validator.Ordinal - o })
	if !found {
		return Validator{}
	}
	return v.Validators[i]
}

// ValidatorsWithProblems returns the validators that fail or have a finding.
func (v Verdict) ValidatorsWithProblems() []Validator {
	return slices.DeleteFunc(slices.Clone(v.Validators), func(validator Validator) bool { return !validator.HasProblem() })
}

// WhyUnknown explains why SignersKnown is false.
func (v Verdict) WhyUnknown() string {
	switch v.Reason {
	case ReasonOutdated:
		return "the chain has not been checked recently"
	case ReasonNoCommits:
		return "the nodes have no commit with signatures yet"
	case ReasonBlockOverdue:
		return fmt.Sprintf("the block after height %d is overdue, and the ready pods lack a quorum", v.Height)
	}
	return "the chain nodes could not be queried"
}
