package sim

import (
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/test/history"
)

// This file places actions and interruptions at effects, and reports those that have hit nothing.

// placement records where an action of the history has taken place.
type placement struct {
	action history.Action
	// after is the effect after which it has started; empty if it has waited for the end of a command.
	after history.Effect
	// previous is the command that it has waited for, and job its own.
	previous, job *job
	// noTarget is true for a fault that has found nothing to hit.
	noTarget bool
}

// awaitTurn runs the world until an action is due.
func (w *world) awaitTurn(a history.Action, previous *job) placement {
	p := placement{action: a, previous: previous}
	if previous == nil {
		return p
	}
	running := !previous.ended
	w.await("a command does not end", func() bool { return previous.ended || previous.effectBefore(a) != "" })
	if running {
		p.after = previous.effectBefore(a)
	}
	return p
}

// effectBefore returns the effect that an action waits for; empty until the job has sent it.
func (j *job) effectBefore(a history.Action) history.Effect {
	switch {
	case a.During > 0 && len(j.sent) >= a.During:
		return j.sent[a.During-1]
	case a.DuringEffect != "" && slices.Contains(j.sent, a.DuringEffect):
		return a.DuringEffect
	}
	return ""
}

// isDue reports whether the job's interruption belongs to its next effect, which has that name.
func (j *job) isDue(next history.Effect) bool { return len(j.sent)+1 == j.at || next == j.atEffect }

func (p placement) interruptedAt() history.Effect {
	if p.job == nil {
		return ""
	}
	return p.job.interruptedAt
}

// misses describes the parts of the action that have hit nothing.
func (p placement) misses() (all []string) {
	a := p.action
	if p.after == "" && (a.During > 0 || a.DuringEffect != "") {
		all = append(all, fmt.Sprintf("%s\n  the previous command has not sent that effect, or had already ended%s", a, p.previous.listEffects()))
	}
	if a.Interruption != "" && p.interruptedAt() == "" {
		all = append(all, fmt.Sprintf("%s\n  the command has not sent that effect%s", a, p.job.listEffects()))
	}
	if p.noTarget {
		all = append(all, fmt.Sprintf("%s\n  the fault has found no target", a))
	}
	return all
}

func (j *job) listEffects() string {
	if j == nil {
		return ""
	}
	return fmt.Sprintf("; its effects are %q", j.sent)
}

// named returns an action with the same result that names its effects, and has no part that hits nothing.
func (p placement) named() history.Action {
	a := p.action
	if p.noTarget {
		a = history.Action{Kind: history.Nothing, Delay: a.Delay}
	}
	a.During, a.DuringEffect = 0, p.after
	a.At, a.AtEffect = 0, p.interruptedAt()
	if a.AtEffect == "" {
		a.Interruption, a.NoRetry = "", p.job != nil && p.job.retryRefused
	}
	return a
}

// notePlacements completes the result. A violation may have ended the history before its last action.
func (w *world) notePlacements(h history.History, placements []placement) {
	w.Named = history.History{Seed: h.Seed, Setup: h.Setup}
	for _, p := range placements {
		w.Misses = append(w.Misses, p.misses()...)
		w.Named.Actions = append(w.Named.Actions, p.named())
	}
}
