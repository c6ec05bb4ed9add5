package verifyconsensus

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// proof holds the state of the wait until the desired validators sign, and the others have left the set.
type proof struct {
	s        *step.Session
	blocks   int   // the number of consecutive blocks that a validator must sign
	subjects []int // the new validators; the evidence is not read from their own nodes

	first     int64 // the height at the first poll
	last      *census.Census
	complete  bool // all validators are verified; one more block must show that the chain continues
	unsigned  bool // an idle chain has no block yet that newcomers could sign
	proven    map[int]bool
	trials    map[int]*census.Trial // the share of blocks signed by each validator that has just joined
	stakeless map[int]int64         // the height since which a desired validator has been unstaked or jailed
	silent    []string              // desired validators that a scale-down tolerates
	late      []int                 // not proven at the last poll
}

func (p *proof) poll(ctx context.Context, pulse *step.Pulse) (step.Outcome, error) {
	if c := p.last; p.complete {
		return step.DoneIf(pulse.Idle() || p.s.Advanced(ctx, c, heightSources), fmt.Sprintf("a block after %d%s", c.Height, c.Takes(1))), nil
	}
	c, err := p.s.Take(ctx, census.Options{Wanted: p.s.Wanted, Subjects: p.subjects, Next: pulse.Idle()})
	if err != nil {
		return step.Outcome{}, err
	}
	p.first, p.last = cmp.Or(p.first, c.Height), c
	p.observeNewMembers(ctx, c)
	waiting, blocksLeft, failure := p.checkValidators(c)
	if failure != nil {
		return step.Failed(failure), nil
	}
	p.unsigned = len(waiting) > 0 && pulse.Idle() && c.Next && ready(c, p.s.Wanted)
	if p.unsigned {
		return step.Done(), nil
	}
	p.complete = len(waiting) == 0 && c.Height == p.first
	if p.complete {
		waiting = append(waiting, fmt.Sprintf("a block after %d", c.Height))
	}
	outcome := step.DoneIf(len(waiting) == 0, fmt.Sprintf("at height %d: %s%s", c.Height, fault.Several(waiting), c.Takes(blocksLeft)))
	samples := slices.ContainsFunc(p.late, func(o int) bool { return p.trials[o] != nil && p.trials[o].Samples() })
	return outcome.WithProgress(samples && !pulse.HaltSuspected() && !pulse.Idle()), nil
}

// observeNewMembers compares the signatures of the validators that have just joined the set with those of the
// others.
func (p *proof) observeNewMembers(ctx context.Context, c *census.Census) {
	var trials []*census.Trial
	for _, o := range p.subjects {
		v := c.Get(o)
		if v == nil || v.Member == nil || operation.Of(p.s.Part()).ScalesDown() {
			continue
		}
		e := network.Entry(p.s.Network, o)
		isNew := e != nil && e.Tx != "" || c.Joined(v.Identity.Address)
		if isNew && p.trials[o] == nil {
			p.trials[o] = &census.Trial{Address: v.Identity.Address}
		}
		if p.trials[o] != nil {
			trials = append(trials, p.trials[o])
		}
	}
	p.s.ObserveTrials(ctx, c, trials)
}

// failedTrial returns an error for a new member that signs clearly fewer blocks than the others.
func (p *proof) failedTrial(c *census.Census, v census.Validator) error {
	trial := p.trials[v.Ordinal]
	if trial == nil || trial.Shortfall() == "" {
		return nil
	}
	return c.RefuseFewBlocks(p.s.Network, v, trial)
}

// missingShare describes what a validator must still do to show that it signs a large enough share of the blocks;
// empty if it has shown that.
func (p *proof) missingShare(c *census.Census, v census.Validator) string {
	if !p.s.Wanted.Has(v.Ordinal) || operation.Of(p.s.Part()).ScalesDown() {
		return ""
	}
	if c.Health(v).Reason == census.ReasonMissesBlocks {
		return "to sign enough blocks for the slashing window"
	}
	if trial := p.trials[v.Ordinal]; trial != nil {
		return trial.Lacks(p.blocks)
	}
	return ""
}

// checkValidators returns what each validator still has to do, and the least number of blocks that this takes.
func (p *proof) checkValidators(c *census.Census) (waiting []string, blocksLeft int, failure error) {
	op, wanted := operation.Of(p.s.Part()), p.s.Wanted
	p.silent, p.late = nil, nil
	for _, v := range c.Validators {
		o := v.Ordinal
		leavesLater := op.OnlyStakes() && !wanted.Has(o) && v.Staked()
		if v.Elsewhere() || leavesLater {
			continue
		}
		notSigning := v.Member == nil || v.Signed == 0 && !c.Alive(v.Identity.Address)
		if op.ScalesDown() && wanted.Has(o) && notSigning {
			p.silent = append(p.silent, fmt.Sprintf("%s (%s)", c.Title(o), v.Record.Status))
			continue
		}
		if err := cmp.Or(checkCanJoin(p.stakeless, c, &v, wanted), p.failedTrial(c, v)); err != nil {
			return nil, 0, fault.About(err, fault.Subject{Validators: []string{p.s.Order.Name(o)}})
		}
		// In a large set, some validator misses a vote in almost every block. A verified validator therefore stays verified
		// after a missed vote, but not after it has stopped signing.
		stillSigns := p.proven[o] && wanted.Has(o) &&
			v.Member != nil && !c.Stopped(v.Identity.Address)
		what, blocks := missing(c, &v, wanted, p.blocks)
		what = cmp.Or(what, p.missingShare(c, v))
		p.proven[o] = what == "" || stillSigns
		if !p.proven[o] {
			waiting = append(waiting, c.Title(o)+" "+what)
			p.late = append(p.late, o)
			blocksLeft = max(blocksLeft, blocks)
		}
	}
	return waiting, blocksLeft, nil
}
