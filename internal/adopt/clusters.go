package adopt

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file handles networks that span several Kubernetes clusters, called member clusters. Each member stores a
// copy of the ValidatorNetwork. Without Options.Clusters, there is one cluster with an empty name.

// clusterAnnotation names the member cluster to which a proposed Service or Secret belongs.
const clusterAnnotation = "rollcall.dev/cluster"

func (o Options) clusters() []string {
	if len(o.Clusters) == 0 {
		return []string{""}
	}
	return o.Clusters
}

// inventoryOf returns the objects of a cluster.
func (a *adoption) inventoryOf(cluster string) *inventory {
	return cmp.Or(a.inventories[cluster], a.inventory)
}

func setCluster(object *metav1.ObjectMeta, cluster string) {
	if cluster != "" {
		metav1.SetMetaDataAnnotation(object, clusterAnnotation, cluster)
	}
}

func clusterOf(object metav1.Object) string { return object.GetAnnotations()[clusterAnnotation] }

// podTitle names the node's pod in a message.
func (n *node) podTitle() string { return n.pod.Name + kube.ClusterSuffix(n.cluster) }

// runsInPod reports whether the node runs in pod p. cluster is the cluster whose clients have listed the pod.
func (n *node) runsInPod(p *corev1.Pod, cluster string) bool {
	return n.pod.Name == p.Name && n.inCluster(cmp.Or(kube.ClusterOf(p), cluster))
}

func (n *node) inCluster(cluster string) bool { return n.cluster == "" || n.cluster == cluster }

// podRouter sends each request to a pod through its cluster's API server, like kube.PodProxyTransport. It maps pod names to
// the clients of their clusters.
type podRouter map[string]*kube.Clients

// RoundTrip implements http.RoundTripper.
func (router podRouter) RoundTrip(r *http.Request) (*http.Response, error) {
	clients := router[r.URL.Hostname()]
	if clients == nil {
		return nil, fmt.Errorf("%s is not a queried pod", r.URL.Hostname())
	}
	return kube.PodProxyTransport{Clients: clients}.RoundTrip(r)
}

// rereadExistingFromAllClusters rereads an existing network that spans several clusters. So far, a.existing is the copy from a single cluster, which
// could be out of date, so readExisting replaces it with the newest state among all clusters. It returns an error unless
// Options.Clusters names exactly the network's member clusters.
func (a *adoption) rereadExistingFromAllClusters(ctx context.Context) (err error) {
	existing := a.existing
	if existing == nil || existing.Spec.Clusters == nil && len(a.Clusters) == 0 {
		return nil
	}
	for _, cluster := range a.clusters() {
		clusterCopy := a.inventoryOf(cluster).networkNamed(existing.Name)
		if clusterCopy != nil && (clusterCopy.Spec.Clusters == nil || clusterCopy.Spec.Clusters.Default == "") {
			return fault.New(fault.Config, "ValidatorNetwork %s%s has no spec.clusters.default, so the clusters of its validators are unknown",
				existing.Name, kube.ClusterSuffix(cluster)).
				WithAdvice("set spec.clusters.names and spec.clusters.default, and run the command with --clusters: %s", edit.Network(existing))
		}
	}
	names := existing.Spec.Clusters.Names
	if !slices.Equal(slices.Sorted(slices.Values(names)), slices.Sorted(slices.Values(a.Clusters))) {
		return fault.New(fault.Config, "ValidatorNetwork %s has the member clusters %s", existing.Name, strings.Join(names, ", ")).
			WithAdvice("add --clusters %s", strings.Join(names, ","))
	}
	a.existing, err = multiClusterStore(a.clients, existing.Name).Get(ctx)
	return err
}

// multiClusterStore returns a store that reads and writes a ValidatorNetwork in all member clusters.
func multiClusterStore(c *kube.Clients, name string) *network.Store {
	store := network.Open(c, name)
	store.EnableReplication(c.Cluster, c.MemberClusters, slog.New(slog.DiscardHandler))
	return store
}

// checkNamesAcrossClusters returns an error if two managed chain nodes in different clusters have the same pod or StatefulSet name. Managed
// nodes are validators, the nodes that --spare names, and the nodes that the network already lists.
//
// An unmanaged node, such as a sentry or a node to which a validator's key is about to move, is allowed to have the same name as a
// managed node in another cluster. The unmanaged node is then renamed to NAME@CLUSTER.
func (a *adoption) checkNamesAcrossClusters(context.Context) error {
	var managed, others []*node
	for _, chainNode := range a.nodes {
		listed := chainNode.role == ExistingValidator || chainNode.listedAsFollower
		spare := slices.Contains(a.Spares, chainNode.name) || slices.Contains(a.Spares, chainNode.pod.Name)
		if listed || chainNode.isStaked() || spare {
			managed = append(append(managed, chainNode), chainNode.extraNodes...)
		} else {
			others = append(others, chainNode)
		}
	}
	for i, chainNode := range managed {
		for _, other := range managed[:i] {
			sameSetName := chainNode.statefulSet != nil && chainNode.workload() == other.workload()
			if chainNode.cluster != other.cluster && (chainNode.pod.Name == other.pod.Name || sameSetName) {
				return fault.New(fault.Config, "clusters %s and %s both run a node in %s", other.cluster, chainNode.cluster, chainNode.workload()).
					Because("Rollcall identifies StatefulSets and pods by name, so the names must be unique across the clusters").
					WithAdvice("install one of the nodes under another name, or exclude it with --selector")
			}
		}
	}
	for _, chainNode := range others {
		if slices.ContainsFunc(managed, func(other *node) bool { return other.cluster != chainNode.cluster && other.name == chainNode.name }) {
			chainNode.name += "@" + chainNode.cluster
		}
	}
	return nil
}

// setSpecClusters sets spec.clusters of a new network.
func (a *adoption) setSpecClusters() {
	if a.existing != nil || len(a.Clusters) == 0 {
		return
	}
	a.network.Spec.Clusters = &v1alpha1.ClustersSpec{Names: a.Clusters, Default: a.Clusters[0], Generation: 1}
	if a.sharedSet != nil {
		a.network.Spec.Clusters.Default = a.nodesWithRole(Validator)[0].cluster
	}
}

// sharedCluster returns the cluster of the StatefulSet that runs all validators.
func (a *adoption) sharedCluster() string {
	if a.existing != nil {
		return roster.LayoutOf(a.existing).Cluster(0)
	}
	return a.nodesWithRole(Validator)[0].cluster
}

// isAddressAmbiguous reports whether a managed node in another cluster has the same in-cluster address as chainNode.
func (a *adoption) isAddressAmbiguous(chainNode *node, addr address, find addressFinder) bool {
	return slices.ContainsFunc(a.managedNodes(), func(other *node) bool {
		if other.cluster == chainNode.cluster {
			return false
		}
		otherAddr, found := find(a.inventoryOf(other.cluster), other)
		return found && otherAddr == addr
	})
}
