package workload

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file lists the chain nodes of a network that spans several Kubernetes clusters. A cluster that cannot be read
// may still be running its validators. Their pods are therefore reported as unknown, and never as absent, however long
// the outage lasts.

// ErrClusterUnreadable is wrapped by the error of Workloads.List if a cluster could not be read. Its text completes the
// sentence "cannot read cluster b, where validator-1 may still be signing".
var ErrClusterUnreadable = errors.New("may still be signing")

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
// each. copySource is the StatefulSet that spec.workload.template names, from which the StatefulSets of new validators
// are copied. It may be empty.
func (w commonWorkloads) addFromClusters(ctx context.Context, states *NodeStates, nodes roster.Ordinals, copySource string) error {
	nodesByCluster := states.Layout.GroupByCluster(nodes)
	clusters := slices.Sorted(maps.Keys(nodesByCluster))
	perCluster, errs := inEachCluster(clusters, func(cluster string) (*NodeStates, error) {
		clusterStates := &NodeStates{Layout: states.Layout, ByOrdinal: map[int]NodeState{}}
		// Start with the nodes of this cluster that are already known. listInCluster can then report an error if a
		// further node's label selector matches one of their pods.
		for ordinal, state := range states.ByOrdinal {
			if state.Cluster == cluster {
				clusterStates.ByOrdinal[ordinal] = state
			}
		}
		return clusterStates, w.listInCluster(ctx, cluster, clusterStates, nodesByCluster[cluster], copySource)
	})
	podNames := map[int]string{}
	for i, cluster := range clusters {
		if errs[i] != nil {
			if err := w.addUnreadableNodes(ctx, states, cluster, nodesByCluster[cluster], errs[i]); err != nil {
				return err
			}
			continue
		}
		states.CopySourceImage = perCluster[i].CopySourceImage
		for _, ordinal := range nodesByCluster[cluster] {
			states.ByOrdinal[ordinal] = perCluster[i].ByOrdinal[ordinal]
			if states.Layout.PodNameVaries(ordinal) {
				podNames[ordinal] = perCluster[i].Layout.PodName(ordinal)
			}
		}
	}
	if len(podNames) > 0 {
		states.Layout = states.Layout.WithPods(podNames)
	}
	return nil
}

// listInCluster adds the states of the given nodes, which all run in one cluster.
func (w commonWorkloads) listInCluster(ctx context.Context, cluster string, states *NodeStates, nodes roster.Ordinals, copySource string) error {
	if err := w.client.CheckCredentials(cluster); err != nil {
		return unreadableError{err}
	}
	clients := w.client.ForCluster(cluster)
	// List all pods, because the pods of separate Helm releases have no label in common.
	pods := podList(func(visit func(*corev1.Pod)) error { return EachPod(ctx, clients, "", visit) })
	// Requests to a remote cluster are slow, so list its pods and its workloads concurrently.
	if clients != w.client {
		pods = pods.prefetch()
	}
	sets, err := listSets(ctx, clients)
	if err != nil {
		return unreadableError{err}
	}
	if source := sets[copySource]; source != nil {
		states.CopySourceImage = templateNodeContainer(source).Image
	}
	deployments, err := listDeployments(ctx, clients, states.Layout, nodes)
	if err != nil {
		return unreadableError{err}
	}
	withoutStatefulSet := slices.DeleteFunc(slices.Clone(nodes), func(ordinal int) bool { return states.Layout.StatefulSetName(ordinal) != "" })
	selected, err := newSelection(states.Layout, withoutStatefulSet)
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
func (u *NodeStates) setCluster(cluster string) {
	if cluster == "" {
		return
	}
	for ordinal, state := range u.ByOrdinal {
		state.Cluster = cluster
		if state.NoPodReason != "" {
			state.NoPodReason += " in cluster " + cluster
		}
		kube.SetPodCluster(state.Pod, cluster)
		u.ByOrdinal[ordinal] = state
	}
}

// addUnreadableNodes records that the given nodes are unknown, because reading their cluster failed with cause. It
// returns an error instead in these cases:
//   - The caller of List needs the state of one of those nodes.
//   - cause is not a failed API request, or ctx is done.
//   - The network runs in a single cluster.
func (w commonWorkloads) addUnreadableNodes(ctx context.Context, states *NodeStates, cluster string, nodes roster.Ordinals, cause error) error {
	if !errors.As(cause, &unreadableError{}) || cluster == "" || ctx.Err() != nil {
		return cause
	}
	// Tests can disable this safety check. The nodes then seem to have no pods, although they may still be signing.
	if guardswitch.DisabledByTest("unknown-cluster") {
		return nil
	}
	// The network can do without non-validator nodes, and without validators that have been removed.
	needed := slices.DeleteFunc(slices.Clone(nodes), states.Layout.ToleratesUnreachableCluster)
	if slices.ContainsFunc(needed, func(ordinal int) bool {
		return w.toleratesUnreadableCluster == nil || !w.toleratesUnreadableCluster(ordinal)
	}) {
		return unreadableClusterError(states.Layout, cluster, needed, cause)
	}
	for _, ordinal := range nodes {
		states.ByOrdinal[ordinal] = NodeState{
			ExpectsPod: needed.Has(ordinal), Cluster: cluster, ClusterErr: unreadableClusterError(states.Layout, cluster, roster.Ordinals{ordinal}, cause),
			NoPodReason: "cluster " + cluster + " cannot be read",
		}
	}
	return nil
}

func unreadableClusterError(layout roster.Layout, cluster string, nodes roster.Ordinals, cause error) error {
	names := layout.Names(nodes)
	err := fault.New(fault.CodeOf(cause), "cannot read cluster %s, where %s %w", cluster, fault.JoinNames(names), ErrClusterUnreadable).Because("%w", cause)
	if !fault.HasCode(cause, fault.Transient) {
		return err.WithAdvice("to renew the member's credentials and permissions, run: %s", remedy.AddCluster(cluster))
	}
	return err.WithAdvice(
		"%s when the cluster responds, and do not start its keys elsewhere; if the cluster is lost, see docs/guides/multi-cluster.md#a-lost-cluster",
		remedy.RunCommandAgain)
}

// UnreadableNodes returns the nodes whose cluster could not be read, except those that the network can do without.
func (u *NodeStates) UnreadableNodes() (nodes roster.Ordinals) {
	if u == nil || !u.Layout.IsMultiCluster() {
		return nil
	}
	for ordinal, state := range u.ByOrdinal {
		if state.ClusterErr != nil && state.ExpectsPod {
			nodes = append(nodes, ordinal)
		}
	}
	return nodes.Union(nil) // sorts the ordinals
}
