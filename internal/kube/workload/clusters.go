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

// This file lists the chain nodes of a network that spans several Kubernetes clusters. A cluster that cannot be read
// may still be running its validators. Their pods are therefore reported as unknown, and never as absent, however long
// the outage lasts.

// ErrClusterUnreadable is wrapped by the error of Workloads.List if a cluster could not be read. Its text is part of a
// longer message.
var ErrUnknown = errors.New("may still be signing")

// unreadableError marks a failed API request, as opposed to a problem with the objects that a request returned.
type unreadableError struct{ error }

func (e unreadableError) Unwrap() error { return e.error }

// inEachCluster calls read for each cluster, concurrently if there are several.
func inEachCluster[T any](clusters []string, read func(cluster string) (T, error)) ([]T, []error) {
	results, errs := make([]T, len(clusters)), make([]error, len(clusters))
	var readers sync.WaitGroup
	for i, cluster := range clusters {
		readOne := func() { results[i], errs[i] = read(cluster) }
		if i == len(clusters)-1 {
			readOne()
		} else {
			readers.Go(readOne)
		}
	}
	readers.Wait()
	return results, errs
}

// addFromClusters reads the given nodes, which are not in the validators' shared StatefulSet, and adds a NodeState for
// each. copySource is the name of the StatefulSet in spec.workload.template, or empty.
func (w sets) addFromClusters(ctx context.Context, states *Units, nodes roster.Ordinals, copySource string) error {
	nodesByCluster := states.Order.ByCluster(nodes)
	clusters := slices.Sorted(maps.Keys(nodesByCluster))
	perCluster, errs := inEachCluster(clusters, func(cluster string) (*Units, error) {
		clusterStates := &Units{Order: states.Order, Each: map[int]Unit{}}
		for ordinal, state := range states.Each { // include the nodes that are already known, to detect a selector that matches their pods
			if state.Cluster == cluster {
				clusterStates.Each[ordinal] = state
			}
		}
		return clusterStates, w.listIn(ctx, cluster, clusterStates, nodesByCluster[cluster], copySource)
	})
	podNames := map[int]string{}
	for i, cluster := range clusters {
		if errs[i] != nil {
			if err := w.addUnknown(ctx, states, cluster, nodesByCluster[cluster], errs[i]); err != nil {
				return err
			}
			continue
		}
		states.CopyImage = perCluster[i].CopyImage
		for _, ordinal := range nodesByCluster[cluster] {
			states.Each[ordinal] = perCluster[i].Each[ordinal]
			if states.Order.PodNameVaries(ordinal) {
				podNames[ordinal] = perCluster[i].Order.Pod(ordinal)
			}
		}
	}
	if len(podNames) > 0 {
		states.Order = states.Order.WithPods(podNames)
	}
	return nil
}

// listInCluster adds the states of the given nodes, which all run in one cluster.
func (w sets) listIn(ctx context.Context, cluster string, states *Units, nodes roster.Ordinals, copySource string) error {
	if err := w.client.Knows(cluster); err != nil {
		return unreadableError{err}
	}
	clients := w.client.In(cluster)
	// List all pods, because the pods of separate Helm releases have no label in common.
	pods := podList(func(visit func(*corev1.Pod)) error { return eachPod(ctx, clients, "", visit) })
	if clients != w.client {
		pods = pods.prefetch()
	}
	sets, err := listSets(ctx, clients)
	if err != nil {
		return unreadableError{err}
	}
	if source := sets[copySource]; source != nil {
		states.CopyImage = templateNode(source).Image
	}
	deployments, err := listDeployments(ctx, clients, states.Order, nodes)
	if err != nil {
		return unreadableError{err}
	}
	selected, err := newSelection(states.Order,
		slices.DeleteFunc(slices.Clone(nodes), func(ordinal int) bool { return states.Order.StatefulSet(ordinal) != "" }))
	if err != nil {
		return err
	}
	err = states.addSeparate(sets, selected, pods, nodes)
	if err == nil {
		err = w.addDeployments(ctx, states, deployments, selected)
	}
	states.setCluster(cluster)
	return err
}

// setCluster records the cluster in all node states and their pods.
func (u *Units) setCluster(cluster string) {
	if cluster == "" {
		return
	}
	for ordinal, state := range u.Each {
		state.Cluster = cluster
		if state.Lacks != "" {
			state.Lacks += " in cluster " + cluster
		}
		kube.Mark(state.Pod, cluster)
		u.Each[ordinal] = state
	}
}

// addUnreadableNodes records that the given nodes are unknown, because reading their cluster failed with cause. It
// returns an error instead if the caller of List does not accept that, or if cause is not a failed request.
func (w sets) addUnknown(ctx context.Context, states *Units, cluster string, nodes roster.Ordinals, cause error) error {
	if !errors.As(cause, &unreadableError{}) || cluster == "" || ctx.Err() != nil {
		return cause
	}
	if control.Disabled("unknown-cluster") {
		return nil
	}
	needed := slices.DeleteFunc(slices.Clone(nodes), states.Order.Dispensable)
	if slices.ContainsFunc(needed, func(ordinal int) bool { return w.tolerates == nil || !w.tolerates(ordinal) }) {
		return unknownError(states.Order, cluster, needed, cause)
	}
	for _, ordinal := range nodes {
		states.Each[ordinal] = Unit{
			Asked: needed.Has(ordinal), Cluster: cluster, Unknown: unknownError(states.Order, cluster, roster.Ordinals{ordinal}, cause),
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

// UnreadableNodes returns the nodes whose cluster could not be read, except those that the network can do without.
func (u *Units) Unknown() (nodes roster.Ordinals) {
	if u == nil || !u.Order.Spread() {
		return nil
	}
	for ordinal, state := range u.Each {
		if state.Unknown != nil && state.Asked {
			nodes = append(nodes, ordinal)
		}
	}
	return nodes.And(nil)
}
