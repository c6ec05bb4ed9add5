package sim

import (
	"slices"

	"github.com/rollcall-dev/rollcall/test/history"
)

// Shrink returns a simpler history for which fails still reports true. After a simplification, it first tries
// those that it has not tried yet.
func Shrink(h history.History, fails func(history.History) bool) history.History {
	candidates := simpler(h)
	for i, refuted := 0, 0; refuted < len(candidates); {
		i %= len(candidates)
		if fails(candidates[i]) {
			h, refuted = candidates[i], 0
			candidates = simpler(h)
		} else {
			i, refuted = i+1, refuted+1
		}
	}
	return h
}

// simpler returns the histories that differ from h by one simplification, the largest ones first.
func simpler(h history.History) (all []history.History) {
	try := func(change func(*history.History)) {
		c := h
		c.Actions = slices.Clone(h.Actions)
		if change(&c); c.Setup != h.Setup || !slices.Equal(c.Actions, h.Actions) {
			all = append(all, c)
		}
	}
	for i := range h.Actions {
		try(func(c *history.History) { c.Actions = slices.Delete(c.Actions, i, i+1) })
	}
	for i := range h.Actions {
		try(func(c *history.History) {
			c.Actions[i].Interruption, c.Actions[i].At, c.Actions[i].AtEffect = "", 0, ""
		})
		try(func(c *history.History) { c.Actions[i].During, c.Actions[i].DuringEffect = 0, "" })
		try(func(c *history.History) { c.Actions[i].Delay = 0 })
		try(func(c *history.History) { c.Actions[i].AndNext = false })
	}
	for i := range h.Setup.Options() {
		try(func(c *history.History) { *c.Setup.Options()[i].On = false })
	}
	for i := range h.Setup.Quantities() {
		try(func(c *history.History) { *c.Setup.Quantities()[i].Value = 0 })
	}
	try(func(c *history.History) { c.Setup.Topology = "" })
	return all
}
