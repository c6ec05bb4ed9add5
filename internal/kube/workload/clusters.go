package workload

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file lists the nodes of several member clusters. A cluster that cannot be read may still run its
// validators, so their pods are unknown, and no timeout makes them absent.

// ErrUnknown is in the error of a list for which a member cluster could not be read.
var ErrUnknown = errors.New("may still be signing")

// unreadableError marks a failed API request, as opposed to a problem with the objects that a request returned.
type unreadableError struct{ error }

func (e unreadableError) Unwrap() error { return e.error }

// inEachCluster calls read for each cluster, concurrently if there are several.
func inEachCluster[T any](clusters []string, read func(cluster string) (T, error)) ([]T, []error) {
	answers, errs := make([]T, len(clusters)), make([]error, len(clusters))
	var all sync.WaitGroup
	for i, cluster := range clusters {
		readOne := func() { answers[i], errs[i] = read(cluster) }
		if i == len(clusters)-1 {
			readOne()
		} else {
			all.Go(readOne)
		}
	}
	all.Wait()
	return answers, errs
}

// addFromClusters reads the nodes that have workloads of their own from their clusters, and adds a Unit for each.
func (w sets) addFromClusters(ctx context.Context, u *Units, nodes roster.Ordinals, template string) error {
	groups := u.Order.ByCluster(nodes)
	clusters := slices.Sorted(maps.Keys(groups))
	parts, errs := inEachCluster(clusters, func(cluster string) (*Units, error) {
		part := &Units{Order: u.Order, Each: map[int]Unit{}}
		for o, unit := range u.Each { // a selector must not match their pods
			if unit.Cluster == cluster {
				part.Each[o] = unit
			}
		}
		return part, w.listIn(ctx, cluster, part, groups[cluster], template)
	})
	selected := map[int]string{}
	for i, cluster := range clusters {
		if errs[i] != nil {
			if err := w.addUnknown(ctx, u, cluster, groups[cluster], errs[i]); err != nil {
				return err
			}
			continue
		}
		u.CopyImage = parts[i].CopyImage
		for _, o := range groups[cluster] {
			u.Each[o] = parts[i].Each[o]
			if u.Order.PodNameVaries(o) {
				selected[o] = parts[i].Order.Pod(o)
			}
		}
	}
	if len(selected) > 0 {
		u.Order = u.Order.WithPods(selected)
	}
	return nil
}

// listIn adds the units of some nodes of one cluster.
func (w sets) listIn(ctx context.Context, cluster string, u *Units, nodes roster.Ordinals, template string) error {
	if err := w.client.Knows(cluster); err != nil {
		return unreadableError{err}
	}
	c := w.client.In(cluster)
	// List all pods, because those of separate Helm releases have no label in common.
	pods := podList(func(see func(*corev1.Pod)) error { return eachPod(ctx, c, "", see) })
	if c != w.client {
		pods = pods.prefetch()
	}
	sets, err := listSets(ctx, c)
	if err != nil {
		return unreadableError{err}
	}
	if source := sets[template]; source != nil {
		u.CopyImage = templateNode(source).Image
	}
	deployments, err := listDeployments(ctx, c, u.Order, nodes)
	if err != nil {
		return unreadableError{err}
	}
	selected, err := newSelection(u.Order, slices.DeleteFunc(slices.Clone(nodes), func(o int) bool { return u.Order.StatefulSet(o) != "" }))
	if err != nil {
		return err
	}
	err = u.addSeparate(sets, selected, pods, nodes)
	if err == nil {
		err = w.addDeployments(ctx, u, deployments, selected)
	}
	u.setCluster(cluster)
	return err
}

// setCluster records the cluster in all units and their pods.
func (u *Units) setCluster(cluster string) {
	if cluster == "" {
		return
	}
	for o, unit := range u.Each {
		unit.Cluster = cluster
		if unit.Lacks != "" {
			unit.Lacks += " in cluster " + cluster
		}
		kube.Mark(unit.Pod, cluster)
		u.Each[o] = unit
	}
}

// addUnknown adds the nodes of a cluster whose list has failed, or returns the error that ends the whole list.
func (w sets) addUnknown(ctx context.Context, u *Units, cluster string, nodes roster.Ordinals, cause error) error {
	if !errors.As(cause, &unreadableError{}) || cluster == "" || ctx.Err() != nil {
		return cause
	}
	if control.Disabled("unknown-cluster") {
		return nil
	}
	needed := slices.DeleteFunc(slices.Clone(nodes), u.Order.Dispensable)
	if slices.ContainsFunc(needed, func(o int) bool { return w.tolerates == nil || !w.tolerates(o) }) {
		return unknownError(u.Order, cluster, needed, cause)
	}
	for _, o := range nodes {
		u.Each[o] = Unit{
			Asked: needed.Has(o), Cluster: cluster, Unknown: unknownError(u.Order, cluster, roster.Ordinals{o}, cause),
			Lacks: "cluster " + cluster + " cannot be read",
		}
	}
	return nil
}

func unknownError(order roster.Order, cluster string, nodes roster.Ordinals, cause error) error {
	names := order.Names(nodes)
	err := fault.New(fault.CodeOf(cause), "cannot read cluster %s, where %s %w", cluster, fault.Names(names), ErrUnknown).Because("%w", cause)
	if !fault.Is(cause, fault.Transient) {
		return err.Hint("to renew the member's credentials and permissions, run: %s", remedy.AddCluster(cluster))
	}
	return err.Hint("%s when the cluster responds, and do not start its keys elsewhere; if the cluster is lost, see docs/guides/multi-cluster.md#a-lost-cluster", remedy.CommandAgain)
}

// Unknown returns the nodes whose cluster could not be read, except those that the network can do without.
func (u *Units) Unknown() (nodes roster.Ordinals) {
	if u == nil || !u.Order.Spread() {
		return nil
	}
	for o, unit := range u.Each {
		if unit.Unknown != nil && unit.Asked {
			nodes = append(nodes, o)
		}
	}
	return nodes.And(nil)
}
