package adopt

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
)

// checkRollouts finds the StatefulSets that restart their pods when the template changes.
func (a *adoption) checkRollouts() {
	var seen []*appsv1.StatefulSet
	order := a.units.Order
	for _, v := range a.managedNodes() {
		if v.set == nil || slices.Contains(seen, v.set) {
			continue
		}
		seen = append(seen, v.set)
		ordinal, _ := order.Ordinal(v.name)
		switch f, found := hazard.Strategy(v.set); {
		case !found, order.WatchOnly(ordinal) && v.role == Follower:
		case order.WatchOnly(ordinal) || !hazard.Pausable(v.set):
			a.warn(f.Message, f.Fix)
		default:
			a.unpaused = append(a.unpaused, ordinal)
		}
	}
	if len(a.unpaused) > 0 && !a.PauseRollouts {
		a.warn(hazard.Unpaused(setsOf(order, a.unpaused)), remedy.Text("add --pause-rollouts"))
	}
}

func setsOf(order roster.Order, nodes []int) (names []string) {
	for _, o := range nodes {
		names = append(names, order.StatefulSet(o))
	}
	return names
}

// Pauses describes what Pause does; empty if there is nothing to pause.
func (p *Proposal) Pauses() string {
	if len(p.unpaused) == 0 {
		return ""
	}
	return fmt.Sprintf("pause the rollouts of %s, so that only roll deploys a new pod template", strings.Join(setsOf(roster.OrderOf(p.Network), p.unpaused), ", "))
}

// Pause pauses the rollouts of the network's StatefulSets, and restarts no pod. It takes no lock: each write
// keeps the StatefulSet's token, and applies only to a version that was read before the lock was seen free.
func (p *Proposal) Pause(ctx context.Context) error {
	order := roster.OrderOf(p.Network)
	claims, err := workload.Claims(ctx, p.clients, order)
	if err != nil {
		return err
	}
	for _, o := range p.unpaused {
		change := workload.Change{Token: claims[order.Workload(o)].Token, Check: p.checkIdle}
		if _, err := workload.New(p.clients, p.Network).Apply(ctx, []workload.SetPlan{{Node: o, Strategy: workload.Pause}}, change); err != nil {
			return fault.Wrap(err, "the nodes are adopted, but the rollout of %s may not be paused", order.Workload(o))
		}
	}
	return nil
}

// checkIdle refuses while a run holds the lock, because that run may depend on the update strategy.
func (p *Proposal) checkIdle(ctx context.Context) (err error) {
	spec := p.Network.Spec
	o := lock.Options{Name: cmp.Or(spec.Lock.Name, p.Network.Name), Clients: p.clients}
	if c := spec.Clusters; c != nil {
		o.Clients, o.Names, o.Generation = nil, c.Names, c.Generation
		if o.Members, err = p.clients.Members(); err != nil {
			return err
		}
	}
	l, err := lock.New(o)
	if err != nil {
		return err
	}
	standing, err := l.Look(ctx)
	if err == nil && standing.Busy() {
		return fault.New(fault.Transient, "a run holds the lock").Hint("wait with %s, and %s", remedy.AwaitLock().Of(p.Network.Namespace, p.Network.Name), remedy.CommandAgain)
	}
	return err
}
