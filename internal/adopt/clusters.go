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

// This file has what is specific to an adoption in several member clusters. Without Options.Clusters,
// there is one cluster with an empty name.

// clusterAnnotation names the member cluster to which a proposed Service or Secret belongs.
const clusterAnnotation = "rollcall.dev/cluster"

func (o Options) clusters() []string {
	if len(o.Clusters) == 0 {
		return []string{""}
	}
	return o.Clusters
}

// in returns the objects of a cluster.
func (a *adoption) in(cluster string) *inventory { return cmp.Or(a.inventories[cluster], a.inventory) }

func assign(object *metav1.ObjectMeta, cluster string) {
	if cluster != "" {
		metav1.SetMetaDataAnnotation(object, clusterAnnotation, cluster)
	}
}

func assigned(object metav1.Object) string { return object.GetAnnotations()[clusterAnnotation] }

// podTitle names the node's pod in a message.
func (v *node) podTitle() string { return v.pod.Name + kube.InCluster(v.cluster) }

// runs reports whether the node is a pod that was listed through the clients of a cluster.
func (v *node) runs(p *corev1.Pod, cluster string) bool {
	return v.pod.Name == p.Name && v.inCluster(cmp.Or(kube.ClusterOf(p), cluster))
}

func (v *node) inCluster(cluster string) bool { return v.cluster == "" || v.cluster == cluster }

// toPods is kube.ToPods for pods of several clusters. It holds their clients by the pods' names.
type toPods map[string]*kube.Clients

// RoundTrip implements http.RoundTripper.
func (t toPods) RoundTrip(r *http.Request) (*http.Response, error) {
	c := t[r.URL.Hostname()]
	if c == nil {
		return nil, fmt.Errorf("%s is not a queried pod", r.URL.Hostname())
	}
	return kube.ToPods{Clients: c}.RoundTrip(r)
}

// readExisting refuses an existing network with other members than the given ones, and otherwise replaces
// one member's copy with the newest state.
func (a *adoption) readExisting(ctx context.Context) (err error) {
	n := a.existing
	if n == nil || n.Spec.Clusters == nil && len(a.Clusters) == 0 {
		return nil
	}
	for _, cluster := range a.clusters() {
		if own := a.in(cluster).networkNamed(n.Name); own != nil && (own.Spec.Clusters == nil || own.Spec.Clusters.Default == "") {
			return fault.New(fault.Config, "ValidatorNetwork %s%s has no spec.clusters.default, so the clusters of its validators are unknown", n.Name, kube.InCluster(cluster)).
				Hint("set spec.clusters.names and spec.clusters.default, and run the command with --clusters: %s", edit.Network(n))
		}
	}
	if names := n.Spec.Clusters.Names; !slices.Equal(slices.Sorted(slices.Values(names)), slices.Sorted(slices.Values(a.Clusters))) {
		return fault.New(fault.Config, "ValidatorNetwork %s has the member clusters %s", n.Name, strings.Join(names, ", ")).Hint("add --clusters %s", strings.Join(names, ","))
	}
	a.existing, err = acrossMembers(a.clients, n.Name).Get(ctx)
	return err
}

func acrossMembers(c *kube.Clients, name string) *network.Store {
	store := network.Open(c, name)
	store.Across(c.Cluster, c.Members, slog.New(slog.DiscardHandler))
	return store
}

// separateNames refuses nodes to be managed whose workloads have one name in two clusters. Any other node
// may repeat a name, as a sentry or the destination of a move does, and is shown as NAME@CLUSTER.
func (a *adoption) separateNames(context.Context) error {
	var managed, others []*node
	for _, v := range a.nodes {
		if v.role == Listed || v.follows || v.staked() || slices.Contains(a.Spares, v.name) || slices.Contains(a.Spares, v.pod.Name) {
			managed = append(append(managed, v), v.further...)
		} else {
			others = append(others, v)
		}
	}
	for i, v := range managed {
		for _, w := range managed[:i] {
			if v.cluster != w.cluster && (v.pod.Name == w.pod.Name || v.set != nil && v.workload() == w.workload()) {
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

// listClusters gives a new network its members.
func (a *adoption) listClusters() {
	if a.existing != nil || len(a.Clusters) == 0 {
		return
	}
	a.network.Spec.Clusters = &v1alpha1.ClustersSpec{Names: a.Clusters, Default: a.Clusters[0], Generation: 1}
	if a.shared != nil {
		a.network.Spec.Clusters.Default = a.with(Validator)[0].cluster
	}
}

// sharedCluster returns the cluster of the shared StatefulSet.
func (a *adoption) sharedCluster() string {
	if a.existing != nil {
		return roster.OrderOf(a.existing).Cluster(0)
	}
	return a.with(Validator)[0].cluster
}

// ambiguous reports whether a node's address leads to another managed node in that node's cluster.
func (a *adoption) ambiguous(v *node, at address, find finder) bool {
	return slices.ContainsFunc(a.managedNodes(), func(w *node) bool {
		if w.cluster == v.cluster {
			return false
		}
		other, found := find(a.in(w.cluster), w)
		return found && other == at
	})
}
