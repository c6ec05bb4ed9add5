package cluster

import (
	"encoding/json"
	"errors"
	"net/http"
	"path"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// Volumes are the PersistentVolumes. Like Nodes, they are derived from the pods and not stored.
const Volumes Resource = "persistentvolumes"

// NodeOptions switch on parts of the model of Kubernetes nodes.
type NodeOptions struct {
	// Status gives pods the condition ContainersReady, which shows that their node is lost.
	Status bool
	// Readable permits requests for Nodes and PersistentVolumes.
	Readable bool
	// SlowStop makes every pod use up its grace period.
	SlowStop bool
}

// Cordon keeps new pods off a Kubernetes node for some time. Their volumes are bound to it.
func (k *kubelet) Cordon(node string, d time.Duration) { k.cordoned[node] = time.Now().Add(d) }

// forbidden has the authorizer's wording, by which a caller tells RBAC from admission control.
func forbidden(r Resource) error {
	return apierrors.NewForbidden(r.group(), "", errors.New(`User "rollcall" cannot use the resource`)) //nolint:staticcheck // the API server's wording
}

// serveNodes serves a request for Nodes or PersistentVolumes.
func (c *connection) serveNodes(r *http.Request) (response *http.Response, err error) {
	if !c.cluster.NodeOptions.Readable {
		return nil, forbidden(Nodes)
	}
	err = c.caller.Read(r.Context(), func() error {
		nodes, volumes := c.cluster.nodesAndVolumes()
		var answer runtime.Object
		switch name := path.Base(r.URL.Path); Resource(name) {
		case Nodes:
			answer = nodes
		case Volumes:
			answer = volumes
		default:
			i := slices.IndexFunc(nodes.Items, func(n corev1.Node) bool { return n.Name == name })
			if i < 0 {
				return apierrors.NewNotFound(Nodes.group(), name)
			}
			answer = &nodes.Items[i]
		}
		body, err := json.Marshal(answer)
		response = respond(http.StatusOK, runtime.ContentTypeJSON, body) //nolint:bodyclose // the client closes it
		return err
	})
	return response, err
}

func (k *kubelet) nodesAndVolumes() (*corev1.NodeList, *corev1.PersistentVolumeList) {
	nodes, volumes := &corev1.NodeList{}, &corev1.PersistentVolumeList{}
	for _, w := range k.workers {
		nodes.Items = append(nodes.Items, corev1.Node{
			ObjectMeta: metav1.ObjectMeta{Name: w.node, Labels: map[string]string{corev1.LabelHostname: w.node}},
			Spec:       corev1.NodeSpec{Unschedulable: time.Now().Before(k.cordoned[w.node])},
		})
		volumes.Items = append(volumes.Items, corev1.PersistentVolume{Status: corev1.PersistentVolumeStatus{Phase: corev1.VolumeBound}, Spec: corev1.PersistentVolumeSpec{
			ClaimRef: &corev1.ObjectReference{Namespace: Namespace, Name: "data-" + Slot(w.name)},
			NodeAffinity: &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{
				MatchExpressions: []corev1.NodeSelectorRequirement{{Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpIn, Values: []string{w.node}}},
			}}}},
		}})
	}
	return nodes, volumes
}
