package cluster

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
)

// decision is the writes of one sync of the StatefulSet controller, apart from revisions.
type decision struct {
	status  *appsv1.StatefulSetStatus // nil if it is unchanged
	created []*corev1.Pod
	deleted []string
}

// decisions remembers the controller's decisions for all histories of this process, which pass
// through the same few states. Histories run one after another.
var decisions = map[[sha256.Size]byte]decision{}

// decide runs the controller, unless it has seen the same state before.
func (s *setController) decide(stored *appsv1.StatefulSet, pods []*corev1.Pod) (decision, error) {
	// The controller gets only the fields that identify the state.
	set := &appsv1.StatefulSet{Spec: stored.Spec, Status: stored.Status}
	set.Name, set.Namespace, set.UID = stored.Name, stored.Namespace, stored.UID
	set.Status.ObservedGeneration = 1
	set.Generation = 1 + min(1, stored.Generation-stored.Status.ObservedGeneration)
	state, err := s.fingerprint(set, pods)
	if d, known := decisions[state]; known || err != nil {
		return d, err
	}
	version := s.c.version
	s.last = decision{}
	_, err = s.control.UpdateStatefulSet(context.Background(), set, pods, time.Now())
	slices.Sort(s.last.deleted)
	slices.SortFunc(s.last.created, func(a, b *corev1.Pod) int { return strings.Compare(a.Name, b.Name) })
	if err == nil && s.c.version == version { // it has written no revision
		decisions[state] = s.last
	}
	return s.last, err
}

// fingerprint identifies the input of a sync. Times matter only for whether a pod is available.
func (s *setController) fingerprint(set *appsv1.StatefulSet, pods []*corev1.Pod) ([sha256.Size]byte, error) {
	state, err := set.Marshal()
	for _, p := range pods {
		state = fmt.Appendln(state, p.Name, p.Labels[appsv1.ControllerRevisionHashLabelKey], p.Status.Phase,
			podutil.IsPodReady(p), podutil.IsPodAvailable(p, set.Spec.MinReadySeconds, metav1.Now()), p.DeletionTimestamp != nil)
	}
	revisions, listErr := s.ListControllerRevisions(set, kinds[StatefulSets], nil)
	for _, r := range revisions {
		state = fmt.Appendln(state, r.Name, r.Revision)
	}
	return sha256.Sum256(state), errors.Join(err, listErr)
}
