package steptest

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
)

// AddRevision stores the ControllerRevision of a pod template.
func (f *Fake) AddRevision(t *testing.T, name string, spec corev1.PodSpec) {
	t.Helper()
	raw, err := json.Marshal(appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Template: corev1.PodTemplateSpec{Spec: spec}}})
	require.NoError(t, err)
	meta := metav1.ObjectMeta{Namespace: f.Network.Namespace, Name: name}
	require.NoError(t, f.Kube.Tracker().Add(&appsv1.ControllerRevision{ObjectMeta: meta, Data: runtime.RawExtension{Raw: raw}}))
}

// SetPodSpec sets the pod spec of the initial revision and of all pods, and places the pods on the Kubernetes node
// "worker".
func (f *Fake) SetPodSpec(t *testing.T, spec corev1.PodSpec) {
	t.Helper()
	f.AddRevision(t, Revision, spec)
	for _, validator := range f.Validators {
		validator.Pod.Spec = *spec.DeepCopy()
		validator.Pod.Spec.NodeName = "worker"
	}
}

// PullHangs is the result of an image pull from a registry that never responds. See FakeImagePulls.
const PullHangs = "hangs"

// FakeImagePulls installs a fake kubelet for the pods that a step creates. pullResult returns the error message of a
// container's image pull, PullHangs, or an empty string for a success.
func (f *Fake) FakeImagePulls(pullResult func(*corev1.Pod, corev1.Container) string) {
	f.Kube.PrependReactor("create", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
		create, _ := action.(clienttesting.CreateAction)
		pod, _ := create.GetObject().(*corev1.Pod)
		for _, container := range pod.Spec.Containers {
			waiting := &corev1.ContainerStateWaiting{Reason: "ErrImagePull", Message: pullResult(pod, container)}
			switch waiting.Message {
			case "":
				waiting.Reason = "RunContainerError" // the image was pulled, and the kubelet has tried to run it
			case PullHangs:
				waiting.Reason = "ContainerCreating"
			}
			pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses,
				corev1.ContainerStatus{Name: container.Name, Image: container.Image, State: corev1.ContainerState{Waiting: waiting}})
		}
		pod.Namespace = action.GetNamespace()
		return true, pod, f.Kube.Tracker().Create(action.GetResource(), pod, pod.Namespace)
	})
}
