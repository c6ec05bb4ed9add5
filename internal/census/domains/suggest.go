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

// Move is a suggested change of a validator's domain.
type Move struct {
	Validator string
	// To is the name of an existing domain. If it is empty, the target is an unused domain, and New is its number,
	// from 1.
	To  string
	New int
}

// Rebalance returns moves after which no domain holds a third of the voting power. It moves the
// weakest validators of the overloaded domains, and prefers domains that are in use. Every holder
// must have a location. tooStrong names the validators for which no domain is small enough.
func (s Set) Rebalance(kind v1alpha1.DomainKind) (moves []Move, tooStrong []string) {
	limit := quorum.Power{Total: s.Power.Total, Live: s.Power.Total}.Margin()
	// Of two validators with equal power, the later one moves, because its volume is newer.
	holders := slices.Clone(s.Holders)
	slices.SortStableFunc(holders, func(a, b Holder) int { return cmp.Compare(b.Power, a.Power) })
	load := map[string]int64{}
	var surplus []Holder
	for _, h := range holders {
		switch name := h.In(kind); {
		case h.Power > limit:
			tooStrong = append(tooStrong, h.Name)
		case load[name]+h.Power > limit:
			surplus = append(surplus, h)
		default:
			load[name] += h.Power
		}
	}
	if len(tooStrong) > 0 {
		return nil, tooStrong
	}
	names := slices.Sorted(maps.Keys(load))
	var added []int64 // the loads of new domains
	for _, h := range surplus {
		if lightest := slices.MinFunc(names, func(a, b string) int { return cmp.Compare(load[a], load[b]) }); load[lightest]+h.Power <= limit {
			load[lightest] += h.Power
			moves = append(moves, Move{Validator: h.Name, To: lightest})
			continue
		}
		i := slices.IndexFunc(added, func(power int64) bool { return power+h.Power <= limit })
		if i < 0 {
			i, added = len(added), append(added, 0)
		}
		added[i] += h.Power
		moves = append(moves, Move{Validator: h.Name, New: i + 1})
	}
	return moves, nil
}

// AssignClusters is the advice for a network that must survive the loss of a cluster, but assigns none.
const AssignClusters = "assign the validators to member clusters with spec.clusters.default and spec.workload.nodes"

// Suggest describes a placement with which the chain survives the loss of any domain of a kind. It
// is empty if the chain survives already, or if the location of a signing validator is unknown.
func (s Set) Suggest(kind v1alpha1.DomainKind) string {
	spread, noun := s.By(kind), Noun(kind)
	if kind == v1alpha1.DomainCluster && !spread.Located() {
		return AssignClusters
	}
	if spread.IfLost != Halts || spread.Unlocated.Live > 0 {
		return ""
	}
	located := Set{s.Power, slices.DeleteFunc(slices.Clone(s.Holders), func(h Holder) bool { return h.In(kind) == "" })}
	moves, tooStrong := located.Rebalance(kind)
	switch {
	case len(tooStrong) > 0:
		return "no placement helps while a third of the voting power or more is held by " + fault.Alternatives(tooStrong) + " alone; add validators, or distribute the stake more evenly"
	case len(moves) == 0:
		return "the placement is sound; restore the validators that are not signing"
	}
	var targets []string
	moved := map[string][]string{}
	for _, m := range moves {
		target := noun + " " + m.To
		if m.To == "" {
			target = fmt.Sprintf("new %s %d", noun, m.New)
		}
		if moved[target] == nil {
			targets = append(targets, target)
		}
		moved[target] = append(moved[target], m.Validator)
	}
	for i, target := range targets {
		targets[i] = fault.Names(moved[target]) + " to " + target
	}
	advice := "move " + strings.Join(targets, "; ")
	if spread.External == 0 && len(spread.Domains) <= 3 {
		advice += fmt.Sprintf(". Three %ss are never enough: blocks need more than two thirds of the voting power, so each %[1]s must hold less than a third", noun)
	}
	return advice
}
