package kube

import (
	"net/http"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// A validator network can span several Kubernetes clusters, its member clusters, which spec.clusters lists. This file
// selects the clients for one of them.

// ForCluster returns the clients of the named cluster. It returns c for c's own cluster and for an empty name. If there
// are no credentials for the cluster, every request of the returned clients fails with an error that explains why.
func (c *Clients) ForCluster(cluster string) *Clients {
	if cluster == "" || cluster == c.Cluster {
		return c
	}
	member, err := c.clientsOfMember(cluster)
	if err != nil {
		member = NewFailingClients(err, c.Namespace)
	}
	return &Clients{
		Kube: member.Kube, Dynamic: member.Dynamic, Namespace: c.Namespace, Cluster: cluster,
		MemberClusters: c.MemberClusters, timeout: member.timeout, routes: member.routes,
	}
}

// CheckCredentials returns a fault.Config error if there are no credentials for a member cluster.
func (c *Clients) CheckCredentials(cluster string) (err error) {
	if cluster != "" && cluster != c.Cluster {
		_, err = c.clientsOfMember(cluster)
	}
	return err
}

func (c *Clients) clientsOfMember(cluster string) (*Clients, error) {
	if c.MemberClusters != nil {
		if all, err := c.MemberClusters(); err != nil || all[cluster] != nil {
			return all[cluster], err
		}
	}
	return nil, fault.New(fault.Config, "there are no credentials for member cluster %s", cluster).WithAdvice("run: %s", remedy.AddCluster(cluster))
}

// NewFailingClients returns clients whose every request fails with the error cause.
func NewFailingClients(cause error, namespace string) *Clients {
	// The error is ignored, because this constant configuration is valid. The transport never contacts the host.
	c, _ := newWithHTTPClient(&rest.Config{Host: "https://member.invalid"}, &http.Client{Transport: failingTransport{cause}}, namespace)
	return c
}

// failingTransport is a transport that fails every request.
type failingTransport struct{ err error }

// RoundTrip implements http.RoundTripper.
func (f failingTransport) RoundTrip(*http.Request) (*http.Response, error) { return nil, f.err }

// clusterAnnotation is the key under which SetPodCluster stores the cluster's name. It is deliberately not a valid
// annotation key, so no pod from an API server can have it.
const clusterAnnotation = "member cluster"

// SetPodCluster records, in memory only, the member cluster from which a pod was read.
func SetPodCluster(pod *corev1.Pod, cluster string) {
	if pod != nil && cluster != "" {
		metav1.SetMetaDataAnnotation(&pod.ObjectMeta, clusterAnnotation, cluster)
	}
}

// ClusterOf returns the cluster that SetPodCluster has recorded in a pod. It is empty for a nil pod, and in a network
// that runs in a single cluster.
func ClusterOf(pod *corev1.Pod) string {
	if pod == nil {
		return ""
	}
	return pod.Annotations[clusterAnnotation]
}

// ForPod returns the clients of the cluster that SetPodCluster has recorded in a pod.
func (c *Clients) ForPod(pod *corev1.Pod) *Clients { return c.ForCluster(ClusterOf(pod)) }
