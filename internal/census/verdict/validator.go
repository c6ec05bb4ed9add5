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

// Standing classifies a validator by comparing its actual state with its desired state.
type Standing string

// The standings.
const (
	// Signing is a member of the consensus set that signs.
	Signing Standing = "Signing"
	// Joining is a validator that a run is staking, or that has just entered the set and does not sign yet.
	Joining Standing = "Joining"
	// Silent is a member that does not sign. On a halted chain, it is a member with a fault of its own.
	Silent Standing = "Silent"
	// Missing is a desired validator outside the set: jailed, tombstoned, displaced or not staked.
	Missing Standing = "Missing"
	// Waiting is a member without a known fault, while the chain is halted or not observed.
	Waiting Standing = "Waiting"
	// Released is a validator that need not sign: it was removed, or another network has its key.
	Released Standing = "Released"
)

// Validator is the verdict on one validator.
type Validator struct {
	Ordinal  int
	Name     string
	Address  string // empty if the validator does not exist yet
	Power    int64  // 0 outside the consensus set
	Standing Standing
	Stake    chain.Status
	// PodReady is true if one of the validator's nodes has a ready pod.
	PodReady bool
	// Unverified is true for a new member that has yet to sign spec.safety.signedBlocks blocks.
	Unverified bool
	Finding    census.Finding
}

// Signs reports whether the validator signs now.
func (v Validator) Signs() bool { return v.Standing == Signing }

// Expected reports whether the validator should sign now.
func (v Validator) Expected() bool { return v.Standing != Joining && v.Standing != Released }

// Failing reports whether the validator should sign, and does not for a reason of its own. It stays true
// when the chain jails a silent validator.
func (v Validator) Failing() bool { return v.Standing == Silent || v.Standing == Missing }

// Jailed reports whether a validator that should sign is jailed or tombstoned.
func (v Validator) Jailed() bool {
	return v.Standing != Released && (v.Stake == chain.Jailed || v.Stake == chain.Tombstoned)
}

// HasProblem reports whether a view must show the validator's finding.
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

// classifier determines the Standing of each validator.
type classifier struct {
	network *v1alpha1.ValidatorNetwork
	census  *census.Census
	options Options
	chain   State // Healthy if it produces blocks
}

func (j classifier) validators(desired int) (all []Validator) {
	c := j.census
	order := roster.OrderOf(j.network).StartingAt(c.Units.Order.Start())
	wanted := wantedValidators(c, order, desired)
	observed := slices.Clone(c.Validators)
	for _, o := range wanted {
		if c.Get(o) == nil {
			observed = append(observed, census.Validator{Ordinal: o, Record: chain.Record{Status: chain.Unstaked}})
		}
	}
	slices.SortFunc(observed, func(a, b census.Validator) int { return a.Ordinal - b.Ordinal })
	for _, seen := range observed {
		v := Validator{
			Ordinal: seen.Ordinal, Name: order.Name(seen.Ordinal), Address: seen.Identity.Address, Power: seen.Power(),
			Stake: seen.Record.Status, PodReady: hasReadyPod(c, seen), Standing: j.standing(seen, wanted.Has(seen.Ordinal)),
			Unverified: seen.Member != nil && c.Unproven(seen.Identity.Address, census.ProofBlocks(j.network)),
		}
		v.Finding = j.finding(v, seen)
		if j.chain == Halted && v.Standing == Waiting && v.Finding.NeedsAttention() {
			v.Standing = Silent
		}
		all = append(all, v)
	}
	return all
}

func (j classifier) finding(v Validator, seen census.Validator) census.Finding {
	if j.options.Explain != nil {
		return j.options.Explain(v)
	}
	f := j.census.Finding(j.network, j.census.Serving(seen))
	if key, found := j.census.KeyFinding(j.network, seen); found && f.State == census.Healthy {
		return key
	}
	return f
}

// wantedValidators returns the validators that belong in the consensus set. Until the first operation has recorded
// status.members, it prefers the listed validators that have a stake.
func wantedValidators(c *census.Census, order roster.Order, desired int) roster.Ordinals {
	first, _ := order.First(desired) // a run reports too few names
	if order.HasMembers() {
		return first
	}
	var staked roster.Ordinals
	for _, v := range c.Validators {
		hasPlace := v.Member != nil || v.Staked() || v.Elsewhere()
		if hasPlace && !order.IsRetired(v.Ordinal) {
			staked = append(staked, v.Ordinal)
		}
	}
	candidates := first.Without(staked)
	lacking := min(max(0, desired-len(staked)), len(candidates))
	return staked.And(candidates[:lacking])
}

func (j classifier) standing(v census.Validator, wanted bool) Standing {
	switch {
	case v.Member == nil && (!wanted || v.Elsewhere()):
		return Released
	case v.Member == nil && j.isBeingStaked(v):
		return Joining
	case v.Member == nil:
		return Missing
	case j.chain != Healthy:
		return Waiting
	case j.census.Signs(v):
		return Signing
	case j.census.Joined(v.Identity.Address):
		return Joining
	}
	return Silent
}

// isBeingStaked reports whether a running operation is bringing a validator into the set.
func (j classifier) isBeingStaked(v census.Validator) bool {
	op := j.network.Status.LastOperation
	if op == nil || op.Phase != v1alpha1.OperationRunning || j.options.RunEnded {
		return false
	}
	kind := operation.Of(op.Type)
	switch v.Record.Status {
	case chain.Jailed, chain.Tombstoned, chain.Waiting:
		return false
	case chain.Bonded: // the set follows the stake record two blocks later
		return (kind.Stakes || kind.Unjails) && !j.hasDroppedOut(v)
	default:
		return kind.Stakes
	}
}

// hasDroppedOut reports whether status.roster records that a validator had already joined the set. If it is no
// longer in the set, its staking record may be outdated.
func (j classifier) hasDroppedOut(v census.Validator) bool {
	return slices.ContainsFunc(j.network.Status.Roster, func(e v1alpha1.RosterEntry) bool {
		return int(e.Ordinal) == v.Ordinal && e.LeftHeight == 0 &&
			e.JoinedHeight > 0 && e.JoinedHeight < j.census.Set.Height
	})
}

func hasReadyPod(c *census.Census, v census.Validator) bool {
	return slices.ContainsFunc(c.NodesOf(v), func(node census.Validator) bool { return workload.Ready(node.Pod) })
}
