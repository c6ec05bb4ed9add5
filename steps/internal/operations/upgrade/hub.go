package upgrade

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
)

// BypassHub runs after all nodes were restarted. If one node had to be restarted again to reconnect them, it is now
// a hub: only that node has the others' new addresses, and its loss would halt the chain. BypassHub restarts a
// second node, which gives them another path. It only warns if the quorum allows no restart.
func BypassHub(ctx context.Context, s *step.Session, g *restart.Runner) error {
	hubs := g.Redialed()
	if len(hubs) == 0 && g.Last != nil {
		hubs = restartedLater(g.Last.Units)
	}
	if len(hubs) == 0 {
		return nil
	}
	batch, err := awaitBypass(ctx, s, g, hubs)
	if err != nil && ctx.Err() == nil && !fault.Is(err, fault.LockLost) {
		warning := remedy.New("the validators may be connected only through %s; to connect them directly, restart another validator: %s",
			g.Names(hubs), remedy.Roll("NAME"))
		s.Warn(warning, "error", err)
		return nil
	}
	if err != nil || len(batch) == 0 {
		return err
	}
	s.Event(ctx, network.Warning, "Reconnecting",
		"the validators are connected only through "+g.Names(hubs)+", so another node is restarted to resolve its peers' names again")
	if _, err := g.Restart(ctx, batch, nil); err != nil {
		return err
	}
	return g.Settle(ctx)
}

// restartedLater returns the node that an interrupted run may have restarted to reconnect the others. That node's
// pod was created after the DNS caches had the addresses of all other pods.
func restartedLater(u *workload.Units) roster.Ordinals {
	pods := u.Pods()
	for o, pod := range pods {
		if len(pods) > 2 && !roster.IsFollower(o) && !restart.FreshAddresses(u, pod.CreationTimestamp.Time, o) {
			return roster.Ordinals{o}
		}
	}
	return nil
}

// awaitBypass plans the restart of a validator that depends on a hub. The batch is empty if the quorum depends on no
// hub.
func awaitBypass(
	ctx context.Context, s *step.Session, g *restart.Runner, hubs roster.Ordinals,
) (batch map[int]*v1alpha1.Transition, err error) {
	err = s.Wait(ctx, "a second connection between the validators",
		restart.DNSCacheTime, time.Second, func(ctx context.Context) (step.Outcome, error) {
			c, err := g.Decide(ctx)
			if err != nil {
				return step.Outcome{}, err
			}
			batch = nil
			refusal := plan.RefuseHubs(c, hubs)
			if !errors.As(refusal, new(*plan.DependentsError)) {
				return step.Done(), refusal
			}
			v := plan.Redial(s.Network, c, refusal, nil, 1)
			if v == nil || restart.FreshAddresses(c.Units, s.Now(), hubs.And(roster.Ordinals{v.Ordinal})...) {
				return step.Waiting("a validator that the chain can spare"), nil
			}
			t, err := admitBypass(ctx, s, g, c, *v)
			batch = map[int]*v1alpha1.Transition{v.Ordinal: t}
			return step.Done(), err
		})
	return batch, err
}

func admitBypass(
	ctx context.Context, s *step.Session, g *restart.Runner, c *census.Census, v census.Validator,
) (*v1alpha1.Transition, error) {
	planned, err := RefuseNear(ctx, s, c)
	if err != nil {
		return nil, err
	}
	t, err := gate.PlanRestart(ctx, s, c, v, gate.Intent{Planned: planned})
	if err != nil {
		return nil, err
	}
	return t, g.CheckJailRisk(ctx, c, v, t)
}
