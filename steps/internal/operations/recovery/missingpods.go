package recovery

import (
	"context"
	"errors"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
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

// PodSelector returns the validators whose missing pods are to start, as plan.MissingPods does.
type PodSelector func(vnet *v1alpha1.ValidatorNetwork, states *workload.NodeStates, desired roster.Ordinals) roster.Ordinals

// startMissingPods starts the missing pods of the network's validators, and returns their ordinals.
func (r *recovery) startMissingPods(ctx context.Context, selectPods PodSelector) (roster.Ordinals, error) {
	nodeStates, err := r.session.Workload.List(ctx)
	if err != nil {
		return nil, err
	}
	missing := selectPods(r.session.Network, nodeStates, r.session.DesiredValidators)
	if len(missing) == 0 {
		return nil, nil
	}
	if err := plan.CheckStatefulSetsMayStart(r.session.Network, nodeStates, missing); err != nil {
		return nil, err
	}
	r.session.Log.Info("starting " + r.JoinNames(missing))
	_, err = gate.Scale(ctx, r.session, nodeStates, missing.Union(nodeStates.ExpectedValidators()))
	return missing, err
}

// RequireHalt returns an error unless the chain is proven to be halted. It works even if no node responds.
func RequireHalt(ctx context.Context, session *step.Session) error {
	rec := &recovery{restart.New(session, readiness.Timeouts{}), session} // proveHalt has its own timeout
	_, err := rec.proveHalt(ctx)
	return err
}

// StartMissingValidators starts the missing pods of a network that has too few nodes left to observe the chain. It
// returns once a synced node responds.
func StartMissingValidators(ctx context.Context, session *step.Session, timeouts readiness.Timeouts, selectPods PodSelector) error {
	rec := &recovery{restart.New(session, timeouts), session}
	if _, err := rec.proveHalt(ctx); err != nil {
		if errors.Is(err, errNotHalted) { // the chain runs, so the caller's ordinary scale-up starts the pods
			return nil
		}
		return err
	}
	started, err := rec.startMissingPods(ctx, selectPods)
	if err != nil || len(started) == 0 {
		return err
	}
	rec.session.RecordEvent(ctx, network.EventNormal, v1alpha1.EventScaled, "the chain is halted; started the missing members "+rec.JoinNames(started))
	return rec.AwaitStart(ctx, "a synced node", gate.NewVerifier(session, timeouts), started, timeouts.ReadyPoll,
		func(ctx context.Context, _ *step.BlockMonitor, _ *workload.NodeStates) (step.PollResult, error) {
			_, err := rec.TakeCensus(ctx)
			return step.Done(), err
		})
}
