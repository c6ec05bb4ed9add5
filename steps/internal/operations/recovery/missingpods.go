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

// This file handles a chain that has halted because validators' pods are missing, for example after their StatefulSet
// was scaled down or recreated.

// startMissingPods starts the missing pods of the network's validators, and returns their ordinals.
func (r *recovery) startMissing(ctx context.Context) (roster.Ordinals, error) {
	units, err := r.s.Workload.List(ctx)
	if err != nil {
		return nil, err
	}
	missing := plan.MissingPods(r.s.Network, units, r.s.Wanted)
	if len(missing) == 0 {
		return nil, nil
	}
	if err := plan.RefuseCopy(r.s.Network, units, missing); err != nil {
		return nil, err
	}
	r.s.Log.Info("starting " + r.Names(missing))
	_, err = gate.Scale(ctx, r.s, units, missing.And(units.Asked()))
	return missing, err
}

// RequireHalt returns an error unless the chain is proven to be halted. It works even if no node responds.
func RequireHalt(ctx context.Context, session *step.Session) error {
	rec := &recovery{restart.New(session, readiness.Patience{}), session} // proveHalt has its own timeout
	_, err := rec.proveHalt(ctx)
	return err
}

// StartMissingValidators starts the missing pods of a network that has too few nodes left to observe the chain. It
// returns once a synced node responds.
func RestoreMembers(ctx context.Context, session *step.Session, timeouts readiness.Patience) error {
	rec := &recovery{restart.New(session, timeouts), session}
	if _, err := rec.proveHalt(ctx); err != nil {
		if errors.Is(err, errNotHalted) { // the chain runs, so the caller's ordinary scale-up starts the pods
			return nil
		}
		return err
	}
	started, err := rec.startMissing(ctx)
	if err != nil || len(started) == 0 {
		return err
	}
	rec.s.Event(ctx, network.Normal, "Scaled", "the chain is halted; started the missing members "+rec.Names(started))
	podWatcher := gate.NewProof(rec.s, rec.Patience)
	return rec.s.Wait(ctx, "a synced node", rec.StartLimit(), rec.Patience.ReadyPoll,
		gate.WithEffects(session, func(ctx context.Context, effects *gate.Effects) (step.Outcome, error) {
			units, err := rec.s.Workload.List(ctx)
			if err != nil {
				return step.Outcome{}, err
			}
			effects.HeldBack = units
			if startErr := podWatcher.Watch(ctx, units, started); startErr != nil {
				return step.Failed(startErr), nil
			}
			_, err = rec.Census(ctx)
			return step.Done().WithProgress(podWatcher.Advances(started)), err
		}))
}
