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

// checkRollouts finds the StatefulSets that restart their pods when the pod template changes, which bypasses Rollcall's safety checks. Pausing
// the rollout (setting a partition above all ordinals) prevents that. checkRollouts records the StatefulSets whose rollout can be paused, and
// warns about the others.
func (a *adoption) checkRollouts() {
	var seen []*appsv1.StatefulSet
	order := a.units.Order
	for _, chainNode := range a.managedNodes() {
		if chainNode.set == nil || slices.Contains(seen, chainNode.set) {
			continue
		}
		seen = append(seen, chainNode.set)
		ordinal, _ := order.Ordinal(chainNode.name)
		switch finding, isHazard := hazard.Strategy(chainNode.set); {
		case !isHazard, order.WatchOnly(ordinal) && chainNode.role == Follower: // no risk, or a non-validator node that Rollcall only observes
		case order.WatchOnly(ordinal) || !hazard.Pausable(chainNode.set):
			a.warn(finding.Message, finding.Fix)
		default:
			a.unpaused = append(a.unpaused, ordinal)
		}
	}
	if len(a.unpaused) > 0 && !a.PauseRollouts {
		a.warn(hazard.Unpaused(setsOf(order, a.unpaused)), remedy.Text("add --pause-rollouts"))
	}
}

func setsOf(order roster.Order, ordinals []int) (names []string) {
	for _, ordinal := range ordinals {
		names = append(names, order.StatefulSet(ordinal))
	}
	return names
}

// DescribeRolloutPause describes what PauseRollouts would do. It returns "" if there is nothing to pause.
func (p *Proposal) Pauses() string {
	if len(p.unpaused) == 0 {
		return ""
	}
	sets := strings.Join(setsOf(roster.OrderOf(p.Network), p.unpaused), ", ")
	return fmt.Sprintf("pause the rollouts of %s, so that only roll deploys a new pod template", sets)
}

// PauseRollouts pauses the rollouts of the network's StatefulSets, and restarts no pod.
//
// It does not acquire the network's lock, which operations hold while they change workloads. That is safe for two reasons. Each write leaves
// the lock's fencing token on the StatefulSet unchanged. Each write also checks that the lock is free after reading the StatefulSet, and fails
// if the StatefulSet has changed since that read.
func (p *Proposal) Pause(ctx context.Context) error {
	order := roster.OrderOf(p.Network)
	claims, err := workload.Claims(ctx, p.clients, order)
	if err != nil {
		return err
	}
	for _, ordinal := range p.unpaused {
		change := workload.Change{Token: claims[order.Workload(ordinal)].Token, Check: p.checkIdle}
		plans := []workload.SetPlan{{Node: ordinal, Strategy: workload.Pause}}
		if _, err := workload.New(p.clients, p.Network).Apply(ctx, plans, change); err != nil {
			return fault.Wrap(err, "the nodes are adopted, but the rollout of %s may not be paused", order.Workload(ordinal))
		}
	}
	return nil
}

// requireFreeLock returns an error while an operation holds the network's lock, because that operation may depend on the update strategy.
func (p *Proposal) checkIdle(ctx context.Context) (err error) {
	spec := p.Network.Spec
	options := lock.Options{Name: cmp.Or(spec.Lock.Name, p.Network.Name), Clients: p.clients}
	if clusters := spec.Clusters; clusters != nil {
		options.Clients, options.Names, options.Generation = nil, clusters.Names, clusters.Generation
		if options.Members, err = p.clients.Members(); err != nil {
			return err
		}
	}
	networkLock, err := lock.New(options)
	if err != nil {
		return err
	}
	state, err := networkLock.Look(ctx)
	if err == nil && state.Busy() {
		return fault.New(fault.Transient, "a run holds the lock").
			Hint("wait with %s, and %s", remedy.AwaitLock().Of(p.Network.Namespace, p.Network.Name), remedy.CommandAgain)
	}
	return err
}
