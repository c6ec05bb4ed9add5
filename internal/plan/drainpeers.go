package plan

import (
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

const (
	// checkedEvictions is how many concurrent evictions under one budget are checked for connectivity.
	// The combinations grow exponentially with it.
	checkedEvictions = 2
	// cutSearchLimit bounds the checks of one search. Only many open budgets reach it, and fewer are then opened.
	cutSearchLimit = 1000
)

// refuseDrainCut returns why concurrent evictions could leave no quorum connected; empty if they cannot. Each
// element of evictions lists the validators that one eviction could hit.
func refuseDrainCut(c *census.Census, evictions [][]census.Validator) string {
	if len(evictions) == 0 {
		return ""
	}
	open := [][][]census.Validator{evictions}
	for checks := 0; len(open) > 0; checks++ {
		if checks == cutSearchLimit {
			return "too many concurrent evictions are allowed to check that a quorum stays connected"
		}
		next := open[len(open)-1]
		open = open[:len(open)-1]
		// If a quorum stays connected without all candidates, it does so without any subset. Otherwise split the
		// longest list, and check each half.
		candidates := slices.Concat(next...)
		if staysConnected(c, candidates...) {
			continue
		}
		widest := 0
		for i := range next {
			if len(next[i]) > len(next[widest]) {
				widest = i
			}
		}
		if len(next[widest]) == 1 {
			return describeCut(c, candidates)
		}
		for half := range slices.Chunk(next[widest], (len(next[widest])+1)/2) {
			open = append(open, slices.Replace(slices.Clone(next), widest, widest+1, half))
		}
	}
	return ""
}

func describeCut(c *census.Census, evicted []census.Validator) string {
	ordinals := slices.Compact(ordinalsOf(evicted))
	for _, v := range c.Nodes() {
		if unidentified(c, v, ordinals) {
			return fmt.Sprintf("the peers of %s are unknown: make the RPC method net_info of its node reachable", c.Title(v.Ordinal))
		}
	}
	return fmt.Sprintf("no quorum would be connected without %s: list more validators in p2p.persistent_peers of the other nodes, and restart those with %s",
		fault.Names(c.Units.Order.Names(ordinals)), remedy.Roll("NAME"))
}
