package haltrestart

import (
	"context"
	"errors"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
	"github.com/rollcall-dev/rollcall/steps/internal/upgradeguard"
)

// CometBFT resolves its peers' names only at startup. When all pods are replaced at once, the nodes may get stale
// addresses from DNS caches, and fail to connect. Rollcall then restarts one node again, and that node dials all
// others. It becomes a "hub": every connection goes through it, so its loss would halt the chain. This file removes
// that risk.

// AddSecondPeerPath restarts a second node if the validators are connected only through a hub. Call it after all nodes
// were restarted together. If no validator can be restarted safely, it logs a warning and returns nil.
func AddSecondPeerPath(ctx context.Context, session *step.Session, runner *restart.Runner) error {
	hubs := runner.RedialedNodes()
	if len(hubs) == 0 && runner.LastCensus != nil {
		hubs = findNodeRestartedLast(runner.LastCensus.NodeStates)
	}
	if len(hubs) == 0 {
		return nil
	}
	batch, err := awaitSecondPathRestart(ctx, session, runner, hubs)
	if err != nil && ctx.Err() == nil && !fault.HasCode(err, fault.LockLost) {
		warning := remedy.New("the validators may be connected only through %s; to connect them directly, restart another validator: %s",
			runner.JoinNames(hubs), remedy.Roll("NAME"))
		session.Warn(warning, "error", err)
		return nil
	}
	if err != nil || len(batch) == 0 {
		return err
	}
	session.RecordEvent(ctx, network.EventWarning, v1alpha1.EventReconnecting,
		"the validators are connected only through "+runner.JoinNames(hubs)+", so another node is restarted to resolve its peers' names again")
	if _, err := runner.Restart(ctx, batch, nil); err != nil {
		return err
	}
	return runner.KeepRevisionsOnEviction(ctx)
}

// findNodeRestartedLast returns the node that an interrupted run may have made a hub, if any. A hub is recognized by
// its age: its pod was created so long after all other pods that the DNS caches already had those pods' new addresses.
func findNodeRestartedLast(states *workload.NodeStates) roster.Ordinals {
	pods := states.Pods()
	for o, pod := range pods {
		if len(pods) > 2 && !roster.IsFollower(o) && !restart.DNSCacheMayBeStale(states, pod.CreationTimestamp.Time, o) {
			return roster.Ordinals{o}
		}
	}
	return nil
}

// awaitSecondPathRestart waits until a validator that depends on a hub may restart, and returns the status record for
// that restart by ordinal. The result is empty if the quorum depends on no hub.
func awaitSecondPathRestart(
	ctx context.Context, session *step.Session, runner *restart.Runner, hubs roster.Ordinals,
) (batch map[int]*v1alpha1.Transition, err error) {
	err = session.Wait(ctx, "a second connection between the validators",
		restart.DNSCacheTime, time.Second, func(ctx context.Context) (step.PollResult, error) {
			snapshot, err := runner.TakeCensusWithPeers(ctx)
			if err != nil {
				return step.PollResult{}, err
			}
			batch = nil
			refusal := plan.CheckNoSoleRelay(snapshot, hubs)
			if !errors.As(refusal, new(*plan.DependentsError)) {
				return step.Done(), refusal
			}
			v := plan.NextRestartToReconnect(session.Network, snapshot, refusal, nil, 1)
			if v == nil || restart.DNSCacheMayBeStale(snapshot.NodeStates, session.Now(), hubs.Union(roster.Ordinals{v.Ordinal})...) {
				return step.Waiting("a validator that the chain can spare"), nil
			}
			t, err := planSecondPathRestart(ctx, session, runner, snapshot, *v)
			batch = map[int]*v1alpha1.Transition{v.Ordinal: t}
			return step.Done(), err
		})
	return batch, err
}

func planSecondPathRestart(
	ctx context.Context, session *step.Session, runner *restart.Runner, snapshot *census.Census, validator census.Validator,
) (*v1alpha1.Transition, error) {
	planned, err := upgradeguard.RequireNoImminentUpgrade(ctx, session, snapshot)
	if err != nil {
		return nil, err
	}
	pendingWork, err := gate.PlanRestart(ctx, session, snapshot, validator, gate.RestartOptions{NextUpgrade: planned})
	if err != nil {
		return nil, err
	}
	return pendingWork, runner.CheckJailRisk(ctx, snapshot, validator, pendingWork)
}
