package kube

import (
	"net/http"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// In returns the clients of a member cluster; c itself for its own name or an empty name. If there are
// no credentials for the member, every request of the result fails with the cause.
func (c *Clients) In(cluster string) *Clients {
	if cluster == "" || cluster == c.Cluster {
		return c
	}
	member, err := c.member(cluster)
	if err != nil {
		member = Failing(err, c.Namespace)
	}
	return &Clients{
		Kube: member.Kube, Dynamic: member.Dynamic, Namespace: c.Namespace, Cluster: cluster,
		Members: c.Members, timeout: member.timeout, routes: member.routes,
	}
}

// Knows returns a fault.Config error if there are no credentials for a member cluster.
func (c *Clients) Knows(cluster string) (err error) {
	if cluster != "" && cluster != c.Cluster {
		_, err = c.member(cluster)
	}
	return err
}

func (c *Clients) member(cluster string) (*Clients, error) {
	if c.Members != nil {
		if all, err := c.Members(); err != nil || all[cluster] != nil {
			return all[cluster], err
		}
	}
	return nil, fault.New(fault.Config, "there are no credentials for member cluster %s", cluster).Hint("run: %s", remedy.AddCluster(cluster))
}

// Failing returns clients whose every request fails with a cause.
func Failing(cause error, namespace string) *Clients {
	// A constant configuration cannot be rejected, and the transport sends nothing.
	c, _ := newFor(&rest.Config{Host: "https://member.invalid"}, &http.Client{Transport: failing{cause}}, namespace)
	return c
}

// failing is a transport that fails every request.
type failing struct{ err error }

// RoundTrip implements http.RoundTripper.
func (f failing) RoundTrip(*http.Request) (*http.Response, error) { return nil, f.err }

// clusterMark is not a valid annotation key, so no stored pod can have it.
const clusterMark = "member cluster"

// Mark records, in memory only, the member cluster from which a pod was read.
func Mark(p *corev1.Pod, cluster string) {
	if p != nil && cluster != "" {
		metav1.SetMetaDataAnnotation(&p.ObjectMeta, clusterMark, cluster)
	}
}

// ClusterOf returns the member cluster of a listed pod; empty for nil, and in a network that assigns no clusters.
func ClusterOf(p *corev1.Pod) string {
	if p == nil {
		return ""
	}
	return p.Annotations[clusterMark]
}

// Of returns the clients of the cluster that runs a listed pod.
func (c *Clients) Of(p *corev1.Pod) *Clients { return c.In(ClusterOf(p)) }
