package plan

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/transition"
)

// planHandover plans the move of one validator's key to another signer, or network.
func planHandover(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	if len(s.Common.Names) != 1 {
		return step.Result{}, fault.New(fault.Config, "a handover takes exactly one validator, not %d", len(s.Common.Names)).Hint("name one validator")
	}
	o, _ := s.Order.Ordinal(s.Common.Names[0]) // it is there: see Session.Choose
	ks, err := s.Keys(ctx, []int{o})
	if err != nil {
		return step.Result{}, err
	}
	if s.Common.Side == step.In {
		return planArrival(ctx, s, ks[o], int64(cfg.Floor))
	}
	if cfg.Floor != 0 {
		return step.Result{}, fault.New(fault.Config, "a minimum signing height (floor) applies only to the destination network").Hint("run the handover in the destination network with --in (in a workflow: -p side=in)")
	}
	if !ks[o].Remote {
		return step.Result{}, fault.New(fault.Config, "%s still holds the consensus key of %s: its next pod would sign in addition to the new signer", ks[o].Source, s.Order.Title(o)).
			Hint("replace the entry %s with %s, which holds only the public key, and run again; keep the private key for the new signer", s.Network.Spec.Keys.ConsensusEntry, s.Network.Spec.Keys.PublicEntry)
	}
	c, err := look(ctx, s)
	if err != nil {
		return step.Result{}, err
	}
	m := plan.Moving{Ordinal: o, Side: string(s.Common.Side)}
	before, err := plan.Recorded(s.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	v, pending := c.Get(o), network.Transition(s.Network, o)
	if pending != nil && pending.Kind == v1alpha1.TransitionHandover {
		before.Moving = &plan.Moving{Ordinal: o, Side: pending.Side, Floor: pending.MinSigningHeight}
	}
	switch b := before.Moving; {
	case v == nil: // refused below
	case v.Elsewhere() && m.Side != plan.Out:
		return step.Result{}, fault.New(fault.Refused, "another network has the key of %s", c.Title(o)).
			Hint("to move the key back, release it in that network, and run here: kubectl rollcall handover %s --in", s.Order.Name(o))
	case v.Elsewhere():
		if signs, err := votedLately(ctx, s, c, v); err != nil {
			return step.Result{}, err
		} else if signs {
			return nothingToDo(ctx, s, "another network signs with the key of "+c.Title(o))
		}
		m.Floor = c.Height // whoever lost the number gets a new one
	case b != nil && b.Ordinal == o && b.Side == m.Side && b.Floor > 0 && goesOn(ctx, s, c, *b):
		m = *b
	}
	return acceptHandover(ctx, s, cfg, c, m)
}

// acceptHandover checks a move from this network's signer, and records its plan.
func acceptHandover(ctx context.Context, s *step.Session, cfg Config, c *census.Census, m plan.Moving) (step.Result, error) {
	o := m.Ordinal
	known, pending := network.Entry(s.Network, o), network.Transition(s.Network, o)
	mayMiss, err := transition.JailBudget(ctx, s, c, c.Get(o))
	if err != nil {
		return step.Result{}, err
	}
	old := plan.Old{Remote: known == nil || known.RemoteSigner, Stopped: cfg.OldIsStopped, MayMiss: mayMiss}
	p, err := plan.MakeHandover(s.Network, c, m, old)
	if err == nil && !old.Remote && (pending == nil || pending.Kind != v1alpha1.TransitionHandover) {
		err = refuseKeyRestart(ctx, s, c, o)
	}
	// A node whose remote signer is away hardly follows the chain, so it cannot observe its own key.
	if err == nil && (!old.Remote || m.Floor == 0 && len(c.Others) > 0) {
		err = c.RefuseUnobserved(o, "the key of "+c.Title(o)+" has stopped signing")
	}
	if err != nil {
		return step.Result{}, err
	}
	res, err := show(s, p)
	if err != nil || s.Held == nil {
		return res, err
	}
	if pod := c.Units.Each[o].Pod; pod != nil && !old.Remote {
		if err := s.Workload.MayRestart(ctx, pod); err != nil {
			return step.Result{}, err
		}
	}
	if err := recordPlan(ctx, s, p); err != nil {
		return step.Result{}, err
	}
	s.Event(ctx, network.Normal, "Planned", res.Message)
	return res, nil
}

// votedLately reports whether a validator's key has voted within plan.Silence blocks. A vote counts
// even if the nodes return only some of those blocks; without one, all are required.
func votedLately(ctx context.Context, s *step.Session, c *census.Census, v *census.Validator) (bool, error) {
	voted := func(k chain.Commit) bool { return k.Voted(v.Identity.Address) }
	if slices.ContainsFunc(c.Commits, voted) {
		return true, nil
	}
	var commits []chain.Commit
	var err error
	if n := len(c.Commits); n > 0 {
		commits, err = s.Recent(ctx, c, c.Commits[n-1].Height, plan.Silence)
	}
	if found := slices.ContainsFunc(commits, voted); found || len(commits) == plan.Silence {
		return found, nil
	}
	return false, fault.New(fault.Transient, "it is unknown whether another network signs with the key of %s", c.Title(v.Ordinal)).
		Because("%w", cmp.Or(err, fmt.Errorf("the nodes have %d of the last %d blocks", len(commits), plan.Silence))).
		Hint("check the nodes with kubectl rollcall doctor, and run again")
}

// freshBlocks is for how many blocks an unfinished handover can be gone on with.
const freshBlocks = 100

// goesOn reports whether an unfinished handover still stands: its new signer is at work, or
// nobody has signed since the old place has let go. After a long time that can't be told any
// more, and all begins anew.
func goesOn(ctx context.Context, s *step.Session, c *census.Census, m plan.Moving) bool {
	v := c.Get(m.Ordinal)
	if v == nil || c.SignedSince(v.Identity.Address, m.Floor) > 0 {
		return v != nil
	}
	since := sinceFloor(c, m.Floor)
	return since <= freshBlocks && transition.Silent(ctx, s, c, v.Identity.Address, since)
}

// sinceFloor is how many commits there are above a height.
func sinceFloor(c *census.Census, floor int64) int {
	if len(c.Commits) == 0 {
		return 0
	}
	return max(0, int(c.Commits[len(c.Commits)-1].Height-floor))
}
