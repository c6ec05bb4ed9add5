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
func (v *node) podTitle() string { return v.pod.Name + kube.InCluster(v.cluster) }

// runs reports whether the node runs in a pod. cluster is the cluster whose clients have listed the pod.
func (v *node) runs(p *corev1.Pod, cluster string) bool {
	return v.pod.Name == p.Name && v.inCluster(cmp.Or(kube.ClusterOf(p), cluster))
}

func (v *node) inCluster(cluster string) bool { return v.cluster == "" || v.cluster == cluster }

// podRouter sends each request to a pod through its cluster's API server, like kube.ToPods. It maps pod names to
// the clients of their clusters.
type podRouter map[string]*kube.Clients

// RoundTrip implements http.RoundTripper.
func (t podRouter) RoundTrip(r *http.Request) (*http.Response, error) {
	c := t[r.URL.Hostname()]
	if c == nil {
		return nil, fmt.Errorf("%s is not a queried pod", r.URL.Hostname())
	}
	return kube.ToPods{Clients: c}.RoundTrip(r)
}

// readExisting checks that an existing network has exactly the member clusters of Options.Clusters. It then
// replaces a.existing, which is one member's copy, with the newest state among all members.
func (a *adoption) readExisting(ctx context.Context) (err error) {
	n := a.existing
	if n == nil || n.Spec.Clusters == nil && len(a.Clusters) == 0 {
		return nil
	}
	for _, cluster := range a.clusters() {
		own := a.inventoryOf(cluster).networkNamed(n.Name)
		if own != nil && (own.Spec.Clusters == nil || own.Spec.Clusters.Default == "") {
			return fault.New(fault.Config, "ValidatorNetwork %s%s has no spec.clusters.default, so the clusters of its validators are unknown",
				n.Name, kube.InCluster(cluster)).
				Hint("set spec.clusters.names and spec.clusters.default, and run the command with --clusters: %s", edit.Network(n))
		}
	}
	names := n.Spec.Clusters.Names
	if !slices.Equal(slices.Sorted(slices.Values(names)), slices.Sorted(slices.Values(a.Clusters))) {
		return fault.New(fault.Config, "ValidatorNetwork %s has the member clusters %s", n.Name, strings.Join(names, ", ")).
			Hint("add --clusters %s", strings.Join(names, ","))
	}
	a.existing, err = acrossMembers(a.clients, n.Name).Get(ctx)
	return err
}

func acrossMembers(c *kube.Clients, name string) *network.Store {
	store := network.Open(c, name)
	store.Across(c.Cluster, c.Members, slog.New(slog.DiscardHandler))
	return store
}

// checkNamesAcrossClusters returns an error if two validators or already listed nodes in different clusters have
// the same pod or StatefulSet name. Any other node may repeat a name, for example a sentry or the destination of a
// key move. Such a node is renamed to NAME@CLUSTER.
func (a *adoption) checkNamesAcrossClusters(context.Context) error {
	var managed, others []*node
	for _, v := range a.nodes {
		listed := v.role == Listed || v.listedAsFollower
		spare := slices.Contains(a.Spares, v.name) || slices.Contains(a.Spares, v.pod.Name)
		if listed || v.staked() || spare {
			managed = append(append(managed, v), v.extraNodes...)
		} else {
			others = append(others, v)
		}
	}
	for i, v := range managed {
		for _, w := range managed[:i] {
			sameSetName := v.set != nil && v.workload() == w.workload()
			if v.cluster != w.cluster && (v.pod.Name == w.pod.Name || sameSetName) {
				return fault.New(fault.Config, "clusters %s and %s both run a node in %s", w.cluster, v.cluster, v.workload()).
					Because("Rollcall identifies StatefulSets and pods by name, so the names must be unique across the clusters").
					Hint("install one of the nodes under another name, or exclude it with --selector")
			}
		}
	}
	for _, v := range others {
		if slices.ContainsFunc(managed, func(w *node) bool { return w.cluster != v.cluster && w.name == v.name }) {
			v.name += "@" + v.cluster
		}
	}
	return nil
}

// listClusters sets spec.clusters of a new network.
func (a *adoption) listClusters() {
	if a.existing != nil || len(a.Clusters) == 0 {
		return
	}
	a.network.Spec.Clusters = &v1alpha1.ClustersSpec{Names: a.Clusters, Default: a.Clusters[0], Generation: 1}
	if a.shared != nil {
		a.network.Spec.Clusters.Default = a.nodesWith(Validator)[0].cluster
	}
}

// sharedCluster returns the cluster of the StatefulSet that runs all validators.
func (a *adoption) sharedCluster() string {
	if a.existing != nil {
		return roster.OrderOf(a.existing).Cluster(0)
	}
	return a.nodesWith(Validator)[0].cluster
}

// ambiguous reports whether a managed node in another cluster has the same in-cluster address as v.
func (a *adoption) ambiguous(v *node, at address, find finder) bool {
	return slices.ContainsFunc(a.managedNodes(), func(w *node) bool {
		if w.cluster == v.cluster {
			return false
		}
		other, found := find(a.inventoryOf(w.cluster), w)
		return found && other == at
	})
}
