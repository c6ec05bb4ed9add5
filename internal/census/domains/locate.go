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

// Location is where a pod runs. A field is empty if it is unknown. Zones of the same name are one zone,
// because clusters can share a data center.
type Location struct{ Node, Zone, Cluster string }

// In returns the name of the location's domain of a kind.
func (l Location) In(kind v1alpha1.DomainKind) string {
	switch kind {
	case v1alpha1.DomainCluster:
		return l.Cluster
	case v1alpha1.DomainZone:
		return l.Zone
	default:
		return l.Node
	}
}

// nodeOf names a pod's Kubernetes node. The name includes a member cluster, because clusters can repeat names.
func nodeOf(p *corev1.Pod) string {
	if cluster := kube.ClusterOf(p); cluster != "" && p.Spec.NodeName != "" {
		return cluster + "/" + p.Spec.NodeName
	}
	return p.Spec.NodeName
}

// Zones are the zones of Kubernetes nodes, by Location.Node.
type Zones map[string]string

// ZonesOf returns the zones that the pods' labels show. From Kubernetes 1.35 on, the API server copies
// the label from the Node when it binds a pod (plugin/pkg/admission/podtopologylabels).
func ZonesOf(pods map[int]*corev1.Pod) Zones {
	zones, contradicted := Zones{}, map[string]bool{}
	for _, p := range pods {
		node, zone := nodeOf(p), p.Labels[corev1.LabelTopologyZone]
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
func (z Zones) Locate(p *corev1.Pod) Location {
	if p == nil {
		return Location{}
	}
	return Location{Node: nodeOf(p), Zone: z[nodeOf(p)], Cluster: kube.ClusterOf(p)}
}

// zoneCacheTTL is how long a NodeReader caches zones and Forbidden responses.
const zoneCacheTTL = 10 * time.Minute

// NodeReader reads zones from Node objects, for pods without a zone label. The zero value is ready to use. It is
// not safe for concurrent use.
type NodeReader struct {
	since  time.Time
	read   Zones           // with an empty zone for a Node that has none
	denied map[string]bool // by cluster
}

// Zones returns the zones of the pods' Kubernetes nodes. A Node that cannot be read is left out,
// because the permission is optional.
func (r *NodeReader) Zones(ctx context.Context, c *kube.Clients, pods map[int]*corev1.Pod) Zones {
	if time.Since(r.since) > zoneCacheTTL {
		*r = NodeReader{since: time.Now(), read: Zones{}, denied: map[string]bool{}}
	}
	zones, failed := ZonesOf(pods), map[string]bool{}
	for _, p := range pods {
		name, cluster := nodeOf(p), kube.ClusterOf(p)
		if name == "" || zones[name] != "" {
			continue
		}
		if _, known := r.read[name]; !known && !r.denied[cluster] && !failed[cluster] {
			switch node, err := c.Of(p).Kube.CoreV1().Nodes().Get(ctx, p.Spec.NodeName, metav1.GetOptions{}); {
			case err == nil:
				r.read[name] = node.Labels[corev1.LabelTopologyZone]
			case apierrors.IsNotFound(err):
				r.read[name] = ""
			default: // the next request would fail, too
				r.denied[cluster], failed[cluster] = apierrors.IsForbidden(err), true
			}
		}
		if zone := r.read[name]; zone != "" {
			zones[name] = zone
		}
	}
	return zones
}
