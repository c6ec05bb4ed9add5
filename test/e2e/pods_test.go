//go:build e2e

package e2e

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

const validatorSelector = "app.kubernetes.io/component=validator"

func validator(ordinal int) string { return fmt.Sprint("validator-", ordinal) }

func (n *network) podName(ordinal int) string {
	if n.each {
		return validator(ordinal) + "-node-0"
	}
	return validator(ordinal)
}

func (n *network) listPods(t *testing.T, selector string) []corev1.Pod {
	t.Helper()
	if n.spread != nil {
		return n.spread.podsOfMembers(t, selector)
	}
	list, err := n.kube.CoreV1().Pods(n.namespace).List(t.Context(), metav1.ListOptions{LabelSelector: selector})
	require.NoError(t, err)
	return list.Items
}

// awaitPod waits until a validator has a pod that is not terminating and meets a condition.
func (n *network) awaitPod(t *testing.T, ordinal int, what string, condition func(*corev1.Pod) bool) (pod *corev1.Pod) {
	t.Helper()
	n.until(t, n.podName(ordinal)+" "+what, func() bool {
		pod = n.findPod(t, ordinal)
		return pod != nil && condition(pod)
	})
	return pod
}

// findPod returns the pod of a validator; nil if it is absent or terminating.
func (n *network) findPod(t *testing.T, ordinal int) *corev1.Pod {
	t.Helper()
	for _, p := range n.listPods(t, validatorSelector) {
		if p.Name == n.podName(ordinal) && p.DeletionTimestamp == nil {
			return &p
		}
	}
	return nil
}

func (n *network) pod(t *testing.T, ordinal int) *corev1.Pod {
	t.Helper()
	return n.awaitPod(t, ordinal, "to exist", func(*corev1.Pod) bool { return true })
}

// deletePod deletes the pod of a validator, as an eviction does, and returns its successor.
func (n *network) deletePod(t *testing.T, ordinal int) *corev1.Pod {
	t.Helper()
	old := n.pod(t, ordinal)
	require.NoError(t, n.kube.CoreV1().Pods(n.namespace).Delete(t.Context(), old.Name, metav1.DeleteOptions{}))
	return n.awaitPod(t, ordinal, "to be replaced", func(p *corev1.Pod) bool { return p.UID != old.UID })
}

// podUIDs returns the UIDs of the validators' pods that are not terminating, by name.
func (n *network) podUIDs(t *testing.T) map[string]types.UID {
	t.Helper()
	uids := map[string]types.UID{}
	for _, p := range n.listPods(t, validatorSelector) {
		if p.DeletionTimestamp == nil {
			uids[p.Name] = p.UID
		}
	}
	return uids
}

// requireOnlyRestarted checks that every pod of before still runs, except that of one validator.
func (n *network) requireOnlyRestarted(t *testing.T, before map[string]types.UID, ordinal int) {
	t.Helper()
	for name, uid := range n.podUIDs(t) {
		require.Equal(t, name == n.podName(ordinal), uid != before[name], "whether pod %s was replaced", name)
	}
}

func (n *network) requireImage(t *testing.T, image string) {
	t.Helper()
	for _, p := range n.listPods(t, validatorSelector) {
		require.Equal(t, image, imageOf(&p), "image of pod %s", p.Name)
	}
}

func imageOf(p *corev1.Pod) string { return p.Spec.Containers[0].Image }

func revisionOf(p *corev1.Pod) string { return p.Labels[appsv1.ControllerRevisionHashLabelKey] }

func isReady(p *corev1.Pod) bool {
	return p.DeletionTimestamp == nil && len(p.Status.ContainerStatuses) > 0 && p.Status.ContainerStatuses[0].Ready
}

// lastExit returns the latest termination of a pod's container; nil if there is none.
func lastExit(p *corev1.Pod, container string) *corev1.ContainerStateTerminated {
	for _, c := range p.Status.ContainerStatuses {
		if c.Name != container {
			continue
		}
		if c.State.Terminated != nil {
			return c.State.Terminated
		}
		return c.LastTerminationState.Terminated
	}
	return nil
}

// statefulSet returns the shared StatefulSet once its controller has seen the latest spec.
func (n *network) statefulSet(t *testing.T) (set *appsv1.StatefulSet) {
	t.Helper()
	n.until(t, "the StatefulSet controller", func() bool {
		var err error
		set, err = n.kube.AppsV1().StatefulSets(n.namespace).Get(t.Context(), "validator", metav1.GetOptions{})
		require.NoError(t, err)
		return set.Status.ObservedGeneration == set.Generation
	})
	return set
}

// changeTemplate makes a harmless change to the pod template, and returns the new revision.
func (n *network) changeTemplate(t *testing.T) string {
	t.Helper()
	n.kubectl(t, "set", "env", "statefulset/validator", "--containers=node", "SCENARIO="+t.Name())
	return n.statefulSet(t).Status.UpdateRevision
}

// setImage changes the node's image in the pod template, and returns the new revision.
func (n *network) setImage(t *testing.T, image string) string {
	t.Helper()
	n.kubectl(t, "set", "image", "statefulset/validator", "node="+image)
	return n.statefulSet(t).Status.UpdateRevision
}

// exposePod gives a pod an address for its peers and its signer that outlives the pod. The node becomes
// ready only after its signer has connected.
func (n *network) exposePod(t *testing.T, pod string) (host string) {
	t.Helper()
	service, err := n.kube.CoreV1().Services(n.namespace).Create(t.Context(), &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{GenerateName: pod + "-"},
		Spec: corev1.ServiceSpec{
			Selector: map[string]string{appsv1.StatefulSetPodNameLabel: pod}, PublishNotReadyAddresses: true,
			Ports: []corev1.ServicePort{{Name: "p2p", Port: 26656}, {Name: "signer", Port: 26659}},
		},
	}, metav1.CreateOptions{})
	require.NoError(t, err)
	return service.Spec.ClusterIP
}
