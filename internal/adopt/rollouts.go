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

// checkRollouts finds the StatefulSets that restart their pods when the pod template changes, which bypasses
// Rollcall's safety checks. It records those whose rollout can be paused, and warns about the others.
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
		case !found, order.WatchOnly(ordinal) && v.role == Follower: // no risk, or a node without a stake that Rollcall only observes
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
	sets := strings.Join(setsOf(roster.OrderOf(p.Network), p.unpaused), ", ")
	return fmt.Sprintf("pause the rollouts of %s, so that only roll deploys a new pod template", sets)
}

// Pause pauses the rollouts of the network's StatefulSets, and restarts no pod. It does not take the network's
// lock. That is safe, because each write keeps the StatefulSet's fencing token, and applies only to a resource
// version that was read before the lock was found to be free.
func (p *Proposal) Pause(ctx context.Context) error {
	order := roster.OrderOf(p.Network)
	claims, err := workload.Claims(ctx, p.clients, order)
	if err != nil {
		return err
	}
	for _, o := range p.unpaused {
		change := workload.Change{Token: claims[order.Workload(o)].Token, Check: p.checkIdle}
		plans := []workload.SetPlan{{Node: o, Strategy: workload.Pause}}
		if _, err := workload.New(p.clients, p.Network).Apply(ctx, plans, change); err != nil {
			return fault.Wrap(err, "the nodes are adopted, but the rollout of %s may not be paused", order.Workload(o))
		}
	}
	return nil
}

// checkIdle returns an error while an operation holds the lock, because that operation may depend on the update
// strategy.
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
	state, err := l.Look(ctx)
	if err == nil && state.Busy() {
		return fault.New(fault.Transient, "a run holds the lock").
			Hint("wait with %s, and %s", remedy.AwaitLock().Of(p.Network.Namespace, p.Network.Name), remedy.CommandAgain)
	}
	return err
}
