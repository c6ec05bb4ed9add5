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
	To  string
	New int
}

// Rebalance returns moves after which no domain holds a third of the voting power. It moves the validators with the
// least power out of the overloaded domains, and prefers domains that are already in use. Every validator must have a
// location. If a validator has too much power for any domain, it is named in tooStrong, and no moves are returned.
func (pl Set) Rebalance(kind v1alpha1.DomainKind) (moves []Move, tooStrong []string) {
	maxDomainPower := quorum.Power{Total: pl.Power.Total, Live: pl.Power.Total}.Margin()
	// The sort is stable. Of two validators with equal power, the later validator therefore moves, whose volume is
	// newer.
	validators := slices.Clone(pl.Holders)
	slices.SortStableFunc(validators, func(a, b Holder) int { return cmp.Compare(b.Power, a.Power) })
	powerByDomain := map[string]int64{}
	var toMove []Holder
	for _, validator := range validators {
		switch name := validator.In(kind); {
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
			moves = append(moves, Move{Validator: validator.Name, To: lightest})
			continue
		}
		i := slices.IndexFunc(newDomainPowers, func(power int64) bool { return power+validator.Power <= maxDomainPower })
		if i < 0 {
			i, newDomainPowers = len(newDomainPowers), append(newDomainPowers, 0)
		}
		newDomainPowers[i] += validator.Power
		moves = append(moves, Move{Validator: validator.Name, New: i + 1})
	}
	return moves, nil
}

// AssignClustersAdvice is the advice for a network that must survive the loss of a cluster, but assigns none.
const AssignClusters = "assign the validators to member clusters with spec.clusters.default and spec.workload.nodes"

// SuggestMoves describes a placement with which the chain survives the loss of any domain of a kind. It
// is empty if the chain survives already, or if the location of a signing validator is unknown.
func (pl Set) Suggest(kind v1alpha1.DomainKind) string {
	distribution, noun := pl.By(kind), Noun(kind)
	if kind == v1alpha1.DomainCluster && !distribution.Located() {
		return AssignClusters
	}
	if distribution.IfLost != Halts || distribution.Unlocated.Live > 0 {
		return ""
	}
	located := Set{pl.Power, slices.DeleteFunc(slices.Clone(pl.Holders), func(validator Holder) bool { return validator.In(kind) == "" })}
	moves, tooStrong := located.Rebalance(kind)
	switch {
	case len(tooStrong) > 0:
		return "no placement helps while a third of the voting power or more is held by " + fault.Alternatives(tooStrong) + " alone; add validators, or distribute the stake more evenly"
	case len(moves) == 0:
		return "the placement is sound; restore the validators that are not signing"
	}
	var targets []string
	validatorsByTarget := map[string][]string{}
	for _, move := range moves {
		target := noun + " " + move.To
		if move.To == "" {
			target = fmt.Sprintf("new %s %d", noun, move.New)
		}
		if validatorsByTarget[target] == nil {
			targets = append(targets, target)
		}
		validatorsByTarget[target] = append(validatorsByTarget[target], move.Validator)
	}
	for i, target := range targets {
		targets[i] = fault.Names(validatorsByTarget[target]) + " to " + target
	}
	advice := "move " + strings.Join(targets, "; ")
	if distribution.External == 0 && len(distribution.Domains) <= 3 {
		advice += fmt.Sprintf(". Three %ss are never enough: blocks need more than two thirds of the voting power, so each %[1]s must hold less than a third",
			noun)
	}
	return advice
}
