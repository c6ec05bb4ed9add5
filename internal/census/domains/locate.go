package domains

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// Location is where a pod runs: its Kubernetes node, zone and cluster. A field is empty if it is unknown. Zones with
// the same name in different clusters count as one zone, because clusters can share a data center.
type Location struct{ Node, Zone, Cluster string }

// DomainName returns the name of the location's Kubernetes node, zone or cluster, depending on the kind.
func (l Location) DomainName(kind v1alpha1.DomainKind) string {
	switch kind {
	case v1alpha1.DomainCluster:
		return l.Cluster
	case v1alpha1.DomainZone:
		return l.Zone
	default:
		return l.Node
	}
}

// kubernetesNodeOf returns the name of a pod's Kubernetes node. In a network that spans several clusters, the name is
// prefixed with the cluster, because two clusters may use the same node name.
func kubernetesNodeOf(pod *corev1.Pod) string {
	if cluster := kube.ClusterOf(pod); cluster != "" && pod.Spec.NodeName != "" {
		return cluster + "/" + pod.Spec.NodeName
	}
	return pod.Spec.NodeName
}

// Zones maps the name of a Kubernetes node, as in Location.Node, to its zone.
type Zones map[string]string

// ZonesOf returns the zones that the pods' labels show. From Kubernetes 1.35 on, the API server copies
// the label from the Node when it binds a pod (plugin/pkg/admission/podtopologylabels).
func ZonesOf(pods map[int]*corev1.Pod) Zones {
	zones, contradicted := Zones{}, map[string]bool{}
	for _, pod := range pods {
		node, zone := kubernetesNodeOf(pod), pod.Labels[corev1.LabelTopologyZone]
		switch {
		case node == "" || zone == "" || contradicted[node]:
		case zones[node] != "" && zones[node] != zone: // the Node was relabeled, or a pod template is wrong
			contradicted[node] = true
			delete(zones, node)
		default:
			zones[node] = zone
		}
	}
	return zones
}

// Locate returns where a pod runs. The pod may be nil.
func (z Zones) Locate(pod *corev1.Pod) Location {
	if pod == nil {
		return Location{}
	}
	return Location{Node: kubernetesNodeOf(pod), Zone: z[kubernetesNodeOf(pod)], Cluster: kube.ClusterOf(pod)}
}

// zoneCacheTTL is how long a NodeReader caches zones and Forbidden responses.
const zoneCacheTTL = 10 * time.Minute

// NodeReader reads zones from Node objects, for pods without a zone label. The zero value is ready to use. It is
// not safe for concurrent use.
type NodeReader struct {
	cacheCreated time.Time
	cachedZones  Zones           // with an empty zone for a Node that has none
	denied       map[string]bool // the clusters that have answered Forbidden
}

// Zones returns the zones of the pods' Kubernetes nodes. A Node that cannot be read is left out without an error,
// because the permission to read Nodes is optional.
func (r *NodeReader) Zones(ctx context.Context, clients *kube.Clients, pods map[int]*corev1.Pod) Zones {
	if time.Since(r.cacheCreated) > zoneCacheTTL {
		*r = NodeReader{cacheCreated: time.Now(), cachedZones: Zones{}, denied: map[string]bool{}}
	}
	zones, failedInThisCall := ZonesOf(pods), map[string]bool{}
	for _, pod := range pods {
		name, cluster := kubernetesNodeOf(pod), kube.ClusterOf(pod)
		if name == "" || zones[name] != "" {
			continue
		}
		if _, known := r.cachedZones[name]; !known && !r.denied[cluster] && !failedInThisCall[cluster] {
			switch node, err := clients.ForPod(pod).Kube.CoreV1().Nodes().Get(ctx, pod.Spec.NodeName, metav1.GetOptions{}); {
			case err == nil:
				r.cachedZones[name] = node.Labels[corev1.LabelTopologyZone]
			case apierrors.IsNotFound(err):
				r.cachedZones[name] = ""
			default: // further requests to this cluster would fail too
				r.denied[cluster], failedInThisCall[cluster] = apierrors.IsForbidden(err), true
			}
		}
		if zone := r.cachedZones[name]; zone != "" {
			zones[name] = zone
		}
	}
	return zones
}
