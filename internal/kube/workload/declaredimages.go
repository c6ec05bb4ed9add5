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

// declaredImages gives the node container of each listed pod the image of the pod's revision.
// Admission may add a mirror or a digest to a pod's image, which then equals no image in a template,
// a command or the status. The zero value is ready to use.
type declaredImages struct {
	mutex      sync.Mutex
	byRevision map[string]string // a revision never changes
}

// restore replaces the rewritten images in u. It sends no request unless a pod differs from its template in both
// revision and image.
func (d *declaredImages) restore(ctx context.Context, c *kube.Clients, u *Units) (err error) {
	for _, o := range slices.Sorted(maps.Keys(u.Each)) {
		unit := u.Each[o]
		if unit.Revision == "" || unit.Image == "" {
			continue
		}
		if NodeContainer(unit.Pod).Image == unit.Image || len(imageEdits(unit.Pod)) > 0 {
			continue
		}
		image := unit.Image
		if unit.Revision != unit.Template || unit.Unobserved {
			if image, err = d.of(ctx, c.In(unit.Cluster), unit.Revision); err != nil {
				return err
			}
		}
		if image != "" { // listed pods share this slice, in which the node container is first
			unit.Pod.Spec.Containers = slices.Clone(unit.Pod.Spec.Containers)
			unit.Pod.Spec.Containers[0].Image = image
		}
	}
	return nil
}

// of returns the node's image in a revision. It is empty if the revision is gone, or if the client
// may not read it, as is the case for a viewer.
func (d *declaredImages) of(ctx context.Context, c *kube.Clients, revision string) (string, error) {
	d.mutex.Lock()
	image, known := d.byRevision[revision]
	d.mutex.Unlock()
	if known {
		return image, nil
	}
	t, err := RevisionTemplate(ctx, c, revision)
	if fault.Is(err, fault.Config) {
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

// imageEdits returns the writers that have changed an image of an existing pod, as kubectl set image
// does. Such a pod no longer runs its revision. Only a pod's creator owns its immutable restart policy.
func imageEdits(p *corev1.Pod) (edits []metav1.ManagedFieldsEntry) {
	for _, e := range p.ManagedFields {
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
