package workload

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// declaredImageRestorer undoes, in memory, the changes that admission webhooks make to the images of pods. A webhook may add a
// registry mirror or a digest to an image, which then no longer equals the image in the pod template, in a user's
// command or in the network's status. The zero value is ready to use.
type declaredImageRestorer struct {
	mutex      sync.Mutex
	byRevision map[string]string // a cache; the image of a revision never changes
}

// restore sets the image of each pod's chain node container to the image that the pod's revision declares. That is
// usually the image of the current pod template. restore reads a revision from the API server only if the pod has
// another image, and may also have another revision.
func (d *declaredImageRestorer) restore(ctx context.Context, clients *kube.Clients, states *NodeStates) (err error) {
	for _, ordinal := range slices.Sorted(maps.Keys(states.ByOrdinal)) {
		state := states.ByOrdinal[ordinal]
		if state.PodRevision == "" || state.TemplateImage == "" {
			continue
		}
		// Keep an image that already equals the template's, and an image that a user has set directly in the pod.
		if NodeContainer(state.Pod).Image == state.TemplateImage || len(imageEdits(state.Pod)) > 0 {
			continue
		}
		image := state.TemplateImage
		if state.PodRevision != state.TemplateRevision || state.HasUnobservedChange {
			if image, err = d.imageOfRevision(ctx, clients.ForCluster(state.Cluster), state.PodRevision); err != nil {
				return err
			}
		}
		// Pods with equal containers share one slice (see EachPod), so clone it. The chain node's container is the
		// first.
		if image != "" {
			state.Pod.Spec.Containers = slices.Clone(state.Pod.Spec.Containers)
			state.Pod.Spec.Containers[0].Image = image
		}
	}
	return nil
}

// imageOfRevision returns the chain node's image in a revision. It is empty if the revision is gone, or if the client
// lacks the permission to read revisions, as a read-only user does.
func (d *declaredImageRestorer) imageOfRevision(ctx context.Context, clients *kube.Clients, revision string) (string, error) {
	d.mutex.Lock()
	image, known := d.byRevision[revision]
	d.mutex.Unlock()
	if known {
		return image, nil
	}
	t, err := RevisionTemplate(ctx, clients, revision)
	if fault.HasCode(err, fault.Config) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	d.mutex.Lock()
	defer d.mutex.Unlock()
	if d.byRevision == nil {
		d.byRevision = map[string]string{}
	}
	d.byRevision[revision] = nodeContainer(t.Annotations, t.Spec.Containers).Image
	return d.byRevision[revision], nil
}

// imageEdits returns the managedFields entries of the clients that have changed an image of an existing pod, as kubectl
// set image does. Such a pod no longer runs its revision.
//
// The entry of the controller that created the pod also lists the images, but is no edit. It is recognized by the field
// restartPolicy, which is immutable and so can be managed only by the pod's creator.
func imageEdits(pod *corev1.Pod) (edits []metav1.ManagedFieldsEntry) {
	for _, e := range pod.ManagedFields {
		if e.Subresource != "" || e.FieldsV1 == nil {
			continue
		}
		if fields := e.FieldsV1.GetRawBytes(); bytes.Contains(fields, []byte(`"f:image"`)) &&
			!bytes.Contains(fields, []byte(`"f:restartPolicy"`)) {
			edits = append(edits, e)
		}
	}
	return edits
}
