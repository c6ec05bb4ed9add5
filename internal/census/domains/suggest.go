package domains

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// This file suggests how to move validators so that the chain survives the loss of any one failure domain: a
// Kubernetes node, a zone or a cluster. A Placement lists the validators with their voting power and location.

// Move is a suggested change of a validator's domain.
type Move struct {
	Validator string
	// TargetDomain is the name of an existing domain. If it is empty, the validator needs a domain that is not used
	// yet, and NewDomainNumber numbers that domain, starting at 1.
	TargetDomain    string
	NewDomainNumber int
}

// Rebalance returns moves after which no domain holds a third of the voting power. It moves the validators with the
// least power out of the overloaded domains, and prefers domains that are already in use. Every validator must have a
// location. If a validator has too much power for any domain, it is named in tooStrong, and no moves are returned.
func (pl Placement) Rebalance(kind v1alpha1.DomainKind) (moves []Move, tooStrong []string) {
	// Margin is the most power that can fail without halting the chain.
	maxDomainPower := quorum.Power{Total: pl.Power.Total, Live: pl.Power.Total}.Margin()
	// Validators keep their domains in order of descending power, while there is room. The sort is stable, so of two
	// validators with equal power, the later one in the list moves. That validator was added later, so it has the newer
	// volume.
	validators := slices.Clone(pl.Validators)
	slices.SortStableFunc(validators, func(a, b Validator) int { return cmp.Compare(b.Power, a.Power) })
	powerByDomain := map[string]int64{}
	var toMove []Validator
	for _, validator := range validators {
		switch name := validator.DomainName(kind); {
		case validator.Power > maxDomainPower:
			tooStrong = append(tooStrong, validator.Name)
		case powerByDomain[name]+validator.Power > maxDomainPower:
			toMove = append(toMove, validator)
		default:
			powerByDomain[name] += validator.Power
		}
	}
	if len(tooStrong) > 0 {
		return nil, tooStrong
	}
	names := slices.Sorted(maps.Keys(powerByDomain))
	var newDomainPowers []int64 // the voting power in each new domain
	for _, validator := range toMove {
		lightest := slices.MinFunc(names, func(a, b string) int { return cmp.Compare(powerByDomain[a], powerByDomain[b]) })
		if powerByDomain[lightest]+validator.Power <= maxDomainPower {
			powerByDomain[lightest] += validator.Power
			moves = append(moves, Move{Validator: validator.Name, TargetDomain: lightest})
			continue
		}
		i := slices.IndexFunc(newDomainPowers, func(power int64) bool { return power+validator.Power <= maxDomainPower })
		if i < 0 {
			i, newDomainPowers = len(newDomainPowers), append(newDomainPowers, 0)
		}
		newDomainPowers[i] += validator.Power
		moves = append(moves, Move{Validator: validator.Name, NewDomainNumber: i + 1})
	}
	return moves, nil
}

// AssignClustersAdvice is the advice for a network that must survive the loss of a cluster, but does not assign its
// validators to clusters.
const AssignClustersAdvice = "assign the validators to member clusters with spec.clusters.default and spec.workload.nodes"

// SuggestMoves describes a placement with which the chain survives the loss of any domain of a kind. It
// is empty if the chain survives already, or if the location of a signing validator is unknown.
func (pl Placement) SuggestMoves(kind v1alpha1.DomainKind) string {
	distribution, noun := pl.DistributionBy(kind), KindName(kind)
	if kind == v1alpha1.DomainCluster && !distribution.HasKnownDomains() {
		return AssignClustersAdvice
	}
	if distribution.IfLost != ChainHalts || distribution.Unlocated.Live > 0 {
		return ""
	}
	located := Placement{pl.Power, slices.DeleteFunc(slices.Clone(pl.Validators), func(validator Validator) bool { return validator.DomainName(kind) == "" })}
	moves, tooStrong := located.Rebalance(kind)
	switch {
	case len(tooStrong) > 0:
		return "no placement helps while a third of the voting power or more is held by " + fault.JoinAlternatives(tooStrong) +
			" alone; add validators, or distribute the stake more evenly"
	case len(moves) == 0:
		return "the placement is sound; restore the validators that are not signing"
	}
	var targets []string
	validatorsByTarget := map[string][]string{}
	for _, move := range moves {
		target := noun + " " + move.TargetDomain
		if move.TargetDomain == "" {
			target = fmt.Sprintf("new %s %d", noun, move.NewDomainNumber)
		}
		if validatorsByTarget[target] == nil {
			targets = append(targets, target)
		}
		validatorsByTarget[target] = append(validatorsByTarget[target], move.Validator)
	}
	for i, target := range targets {
		targets[i] = fault.JoinNames(validatorsByTarget[target]) + " to " + target
	}
	advice := "move " + strings.Join(targets, "; ")
	if distribution.External == 0 && len(distribution.Domains) <= 3 {
		advice += fmt.Sprintf(". Three %ss are never enough: blocks need more than two thirds of the voting power, so each %[1]s must hold less than a third",
			noun)
	}
	return advice
}
