// Package resync checks, plans, executes and finishes the replacement of a validator's chain data.
package resync

import (
	"context"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/unjail"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// resyncer executes the resyncs of one run.
type resyncer struct {
	*restart.Runner
	s *step.Session
	// decided is the time at which begin found that the chain keeps its quorum without the node. It is zero once the
	// node was stopped.
	decided time.Time
}

// stopRequest returns the request to stop the node. Only the first stop may rely on the quorum check of begin.
func (rs *resyncer) stopRequest(ordinal int) gate.Request {
	r := gate.Request{Purpose: admission.Resync, Nodes: roster.Ordinals{ordinal}, Decided: rs.decided}
	rs.decided = time.Time{}
	return r
}

// Run carries out the recorded plan.
func Run(ctx context.Context, s *step.Session, source Source, patience readiness.Patience, limits unjail.Limits) (step.Result, error) {
	p, err := plan.Recorded(s.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	if p.Resyncing == nil {
		return step.Result{Message: "the plan has no data to replace"}, nil
	}
	o, rs := p.Subject(s.Order), &resyncer{Runner: restart.New(s, patience), s: s}
	if !p.Resyncing.Synced {
		if err := replace(ctx, rs, o, source); err != nil {
			return step.Result{}, err
		}
	}
	if err := rs.Settle(ctx); err != nil {
		return step.Result{}, err
	}
	state, err := rejoin(ctx, s, rs.Runner, limits, o)
	return step.Advising(remedy.New("the chain data is replaced; %s", state)), err
}

// rejoin unjails a synced validator if spec.safety.unjail allows that. It returns a description of the validator's
// state.
func rejoin(ctx context.Context, s *step.Session, g *restart.Runner, limits unjail.Limits, ordinal int) (remedy.Advice, error) {
	if roster.IsFollower(ordinal) {
		return remedy.Text(s.Order.Title(ordinal) + " is synced"), nil
	}
	c, err := g.Census(ctx, ordinal)
	if err != nil {
		return remedy.None, err
	}
	switch v := c.Get(ordinal); {
	case v.Record.Status == chain.Jailed && !(s.Network.Spec.Safety.Unjail && s.Wanted.Has(ordinal)):
		return remedy.New("%s is synced, but still jailed: %s", c.Title(ordinal), remedy.Unjail(s.Order.Name(ordinal))), nil
	case v.Record.Status == chain.Jailed, v.Record.Status == chain.Bonded && !c.Signs(*v):
		state, err := unjail.Validator(ctx, s, ordinal, limits)
		return remedy.Text(state), err
	case v.Member == nil:
		return remedy.Text(c.Title(ordinal) + " is synced; it is not in the consensus set"), nil
	}
	return remedy.Text(c.Title(ordinal) + " signs again"), nil // the restart has already waited for its signatures
}

// replace starts or continues the replacement of a node's data.
func replace(ctx context.Context, rs *resyncer, ordinal int, source Source) error {
	request, err := source.Request()
	if err != nil {
		return err
	}
	u, err := rs.Pause(ctx)
	if err == nil && !rs.continues(ordinal, u.Each[ordinal], request) {
		err = rs.begin(ctx, ordinal, request)
	}
	if err != nil {
		return err
	}
	return rs.replaceData(ctx, ordinal)
}
