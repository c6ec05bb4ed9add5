// Package verdict evaluates a whole network from one census (a snapshot of its pods and chain): which validators
// should sign, which of them do, and how many more may fail.
//
// The status command, the board, the Ready condition and the metrics all present a Verdict, and never evaluate
// signatures themselves. Of is a pure function, so views of the same census cannot disagree.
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
)

// MaxAge is the age from which a census no longer shows the present state.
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

// The reasons of Unknown, besides census.ReasonClusterUnknown.
const (
	ReasonNoCensus  census.Reason = "NoCensus"
	ReasonOutdated  census.Reason = "Outdated"
	ReasonNoCommits census.Reason = "NoCommits"
	// ReasonBlockOverdue is a likely halt that is too young to be confirmed.
	ReasonBlockOverdue census.Reason = "BlockOverdue"
)

// Verdict is the state of a network. External validators that do not sign affect only Power and Faults.
type Verdict struct {
	State  State
	Reason census.Reason
	// Observed is false if it is unknown who signs. No validator is then Signing, and Faults is 0.
	Observed bool
	Height   int64
	Desired  int
	Chain    census.Finding
	// Validators are sorted by ordinal. They include desired validators that do not exist yet.
	Validators []Validator

	// Power has the signing power in Live, which is 0 unless the chain is known to produce blocks.
	Power quorum.Power
	// Ready are the members with a ready pod, and the external ones that signed the last commits.
	Ready      []chain.Member
	ReadyPower quorum.Power
	// Reliable are the signing members of the set, except new ones that are still Unverified. They are sorted by
	// ascending power.
	Reliable []chain.Member
	// Faults is how many of the strongest Reliable members may fail before the chain halts.
	Faults int
	// External counts the members that this network does not manage, and ExternalSigning those that sign.
	External, ExternalSigning int
}

// Options describe the circumstances of a census.
type Options struct {
	// Now is the time at which the verdict is presented. The zero value is the time of the census.
	Now time.Time
	// RunEnded is true if the network's lock shows that the operation in the status is no longer running.
	RunEnded bool
	// PodsUnread is true if the census has no information on pods.
	PodsUnread bool
	// Explain, if set, provides the findings for a census that was taken without the nodes' status.
	Explain func(Validator) census.Finding
}

// Of evaluates a network against a desired validator count. The census may be nil.
func Of(n *v1alpha1.ValidatorNetwork, c *census.Census, desired int, o Options) Verdict {
	if c == nil {
		return Verdict{State: Unknown, Reason: ReasonNoCensus, Desired: desired}
	}
	v := Verdict{Height: c.Height, Desired: desired, Chain: c.ChainFinding(n), Ready: readyMembers(c)}
	v.Power.Total = c.Set.Power()
	v.ReadyPower = quorum.Power{Total: v.Power.Total, Live: chain.Set{Members: v.Ready}.Power()}
	v.State, v.Reason = v.progress(c, o)
	v.Observed = v.State != Unknown
	producing := v.State == Healthy
	v.Validators = classifier{network: n, census: c, options: o, chain: v.State}.validators(desired)
	v.addMembers(c, producing)
	if producing {
		v.State, v.Reason = v.health()
	}
	return v
}

// progress returns Healthy if the census shows a chain that produces blocks now.
func (v Verdict) progress(c *census.Census, o Options) (State, census.Reason) {
	switch {
	case !o.Now.IsZero() && o.Now.Sub(c.Taken) > MaxAge:
		return Unknown, ReasonOutdated
	case v.Chain.State == census.Down:
		return Halted, v.Chain.Reason
	case len(c.Commits) == 0:
		return Unknown, ReasonNoCommits
	case BlockOverdue(c) && !o.PodsUnread && !v.ReadyPower.OK():
		// The last commits predate the pod failures. Both signs are required, because clock skew alone can make a
		// block seem late.
		return Unknown, ReasonBlockOverdue
	}
	return Healthy, census.ReasonSigning
}

// BlockOverdue reports whether the next block is late enough to suspect a halt.
func BlockOverdue(c *census.Census) bool {
	if c.Progress != census.Producing || c.BlockTime.IsZero() {
		return false
	}
	return c.Taken.Sub(c.BlockTime) > halt.Suspected.After(chain.MedianInterval(c.Commits), true)
}

// health returns the state of a network whose chain produces blocks.
func (v Verdict) health() (State, census.Reason) {
	var known []census.Finding
	problems := v.Problems()
	for _, p := range problems {
		if p.Failing() || p.Finding.Reason != census.ReasonClusterUnknown {
			known = append(known, p.Finding)
		}
	}
	switch {
	case len(known) > 0:
		return Degraded, census.Foremost(known).Reason
	case len(problems) > 0:
		return Unknown, census.ReasonClusterUnknown
	case v.Count(Signing) == 0:
		return Degraded, census.ReasonNotStaked
	}
	return Healthy, census.ReasonSigning
}

// addMembers counts the consensus set, including its external members.
func (v *Verdict) addMembers(c *census.Census, producing bool) {
	managed := map[string]Validator{}
	for _, validator := range v.Validators {
		if validator.Power > 0 {
			managed[validator.Address] = validator
		}
	}
	var powers []int64
	for _, m := range c.Set.Members {
		validator, own := managed[m.Address]
		signs := producing && c.Alive(m.Address)
		if !own {
			v.External++
		}
		if !signs {
			continue
		}
		v.Power.Live += m.Power
		if !own {
			v.ExternalSigning++
		}
		if !validator.Unverified {
			v.Reliable, powers = append(v.Reliable, m), append(powers, m.Power)
		}
	}
	slices.SortStableFunc(v.Reliable, func(a, b chain.Member) int { return cmp.Compare(a.Power, b.Power) })
	v.Faults = v.ReliablePower().Faults(powers)
}

func readyMembers(c *census.Census) (members []chain.Member) {
	ready := map[string]bool{}
	for _, v := range c.Validators {
		if v.Member != nil {
			ready[v.Identity.Address] = hasReadyPod(c, v)
		}
	}
	for _, m := range c.Set.Members {
		isReady, own := ready[m.Address]
		if isReady || !own && c.Alive(m.Address) {
			members = append(members, m)
		}
	}
	return members
}

// ReliablePower is Power without the unverified newcomers.
func (v Verdict) ReliablePower() quorum.Power {
	return quorum.Power{Total: v.Power.Total, Live: chain.Set{Members: v.Reliable}.Power()}
}

// Count returns the number of validators that have one of the standings.
func (v Verdict) Count(standings ...Standing) (n int) {
	for _, validator := range v.Validators {
		if slices.Contains(standings, validator.Standing) {
			n++
		}
	}
	return n
}

// Expected returns the number of validators that should sign now.
func (v Verdict) Expected() int { return len(v.Validators) - v.Count(Joining, Released) }

// Get returns the validator with an ordinal; the zero value if there is none.
func (v Verdict) Get(ordinal int) Validator {
	i, found := slices.BinarySearchFunc(v.Validators, ordinal, func(validator Validator, o int) int { return validator.Ordinal - o })
	if !found {
		return Validator{}
	}
	return v.Validators[i]
}

// Problems returns the validators that fail or have a finding.
func (v Verdict) Problems() []Validator {
	return slices.DeleteFunc(slices.Clone(v.Validators), func(validator Validator) bool { return !validator.HasProblem() })
}

// WhyUnknown explains a verdict that is not Observed.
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
