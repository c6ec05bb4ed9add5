package recovery

import (
	"context"
	"errors"

	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// startMissing starts the missing pods of the network's validators, and returns their ordinals.
func (r *recovery) startMissing(ctx context.Context) (roster.Ordinals, error) {
	u, err := r.s.Workload.List(ctx)
	if err != nil {
		return nil, err
	}
	missing := plan.MissingPods(r.s.Network, u, r.s.Wanted)
	if len(missing) == 0 {
		return nil, nil
	}
	if err := plan.RefuseCopy(r.s.Network, u, missing); err != nil {
		return nil, err
	}
	r.s.Log.Info("starting " + r.Names(missing))
	_, err = gate.Scale(ctx, r.s, u, missing.And(u.Asked()))
	return missing, err
}

// RequireHalt returns an error unless the chain is proven to be halted. It works even if no node responds.
func RequireHalt(ctx context.Context, s *step.Session) error {
	r := &recovery{restart.New(s, readiness.Patience{}), s} // proveHalt has its own timeout
	_, err := r.proveHalt(ctx)
	return err
}

// RestoreMembers starts the missing pods of a network that has too few nodes left to observe the chain, for example
// after a StatefulSet was recreated. It returns once a synced node responds.
func RestoreMembers(ctx context.Context, s *step.Session, p readiness.Patience) error {
	r := &recovery{restart.New(s, p), s}
	if _, err := r.proveHalt(ctx); err != nil {
		if errors.Is(err, errNotHalted) { // the scale-up's own checks apply
			return nil
		}
		return err
	}
	started, err := r.startMissing(ctx)
	if err != nil || len(started) == 0 {
		return err
	}
	r.s.Event(ctx, network.Normal, "Scaled", "the chain is halted; started the missing members "+r.Names(started))
	pods := gate.NewProof(r.s, r.Patience)
	return r.s.Wait(ctx, "a synced node", r.StartLimit(), r.Patience.ReadyPoll,
		gate.WithEffects(s, func(ctx context.Context, then *gate.Effects) (step.Outcome, error) {
			u, err := r.s.Workload.List(ctx)
			if err != nil {
				return step.Outcome{}, err
			}
			then.HeldBack = u
			if stuck := pods.Watch(ctx, u, started); stuck != nil {
				return step.Failed(stuck), nil
			}
			_, err = r.Census(ctx)
			return step.Done().WithProgress(pods.Advances(started)), err
		}))
}
