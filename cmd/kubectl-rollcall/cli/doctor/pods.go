package doctor

import (
	"context"
	"maps"
	"slices"
	"strings"

	wfv1 "github.com/argoproj/argo-workflows/v3/pkg/apis/workflow/v1alpha1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/helperpod"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/pullpod"
	"github.com/rollcall-dev/rollcall/internal/kube/restorejob"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// plannedPod is a pod that Rollcall would create.
type plannedPod struct {
	source string // the template that the pod comes from, for messages
	pod    corev1.PodTemplateSpec
}

// key is equal for pods that differ only in the steps that they run.
func (s plannedPod) key() string {
	pod := s.pod.DeepCopy()
	delete(pod.Labels, "rollcall.dev/operation")
	for i := range pod.Spec.Containers {
		c := &pod.Spec.Containers[i]
		c.Name, c.Command, c.Env = "", nil, nil
	}
	return pod.String()
}

// workflowPods approximates the pods that Argo builds from a WorkflowTemplate. Argo's image and the image of an
// upgrade are unknown, so Rollcall's image replaces both.
func workflowPods(w *wfv1.WorkflowTemplate) (plannedPods []plannedPod, err error) {
	var patch corev1.PodSpec
	if err := yaml.Unmarshal([]byte(w.Spec.PodSpecPatch), &patch); err != nil {
		return nil, err
	}
	image := ""
	for _, t := range w.Spec.Templates {
		if t.ContainerSet == nil {
			continue
		}
		pod := corev1.PodTemplateSpec{Spec: *patch.DeepCopy()}
		if m := w.Spec.PodMetadata; m != nil {
			pod.Labels, pod.Annotations = m.Labels, m.Annotations
		}
		s := &pod.Spec
		s.RestartPolicy = corev1.RestartPolicyNever
		s.ServiceAccountName, s.SecurityContext = w.Spec.ServiceAccountName, w.Spec.SecurityContext
		s.NodeSelector, s.Tolerations = t.NodeSelector, t.Tolerations
		s.PriorityClassName = t.PriorityClassName
		s.Volumes = slices.Concat(w.Spec.Volumes, t.Volumes)
		if t.ServiceAccountName != "" { // the pod that tests an upgrade's image; its affinity has unresolved parameters
			s.ServiceAccountName = t.ServiceAccountName
		} else {
			s.Affinity = t.Affinity
		}
		for _, c := range t.ContainerSet.GetContainers() {
			if !strings.Contains(c.Image, "{{") {
				image = c.Image
			}
			s.Containers = append(s.Containers, c)
		}
		for _, containers := range [][]corev1.Container{s.InitContainers, s.Containers} {
			for i := range containers {
				containers[i].Image = image
			}
		}
		plannedPods = append(plannedPods, plannedPod{"WorkflowTemplate " + w.Name, pod})
	}
	return plannedPods, nil
}

// helperPods returns the pods that an operation would create for the first validator: one that pre-pulls an image,
// and that of a resync Job.
func (x *examination) helperPods(ctx context.Context) ([]plannedPod, error) {
	if x.units == nil {
		return nil, nil
	}
	nodePods := x.units.Pods()
	ordinals := slices.DeleteFunc(slices.Sorted(maps.Keys(nodePods)), x.order.Uneditable)
	if len(ordinals) == 0 {
		return nil, nil
	}
	settings, err := x.helperSettings(ctx)
	if err != nil {
		return nil, err
	}
	validator := nodePods[ordinals[0]]
	node := workload.NodeContainer(validator)
	pull := pullpod.New(validator, &validator.Spec, []string{node.Image})
	settings.Pull(pull)
	plannedPods := []plannedPod{{"an image pull (pullResources)", corev1.PodTemplateSpec{ObjectMeta: pull.ObjectMeta, Spec: pull.Spec}}}
	if x.units.Set != nil || nodepod.Runs(node) { // a resync uses no Job
		return plannedPods, nil
	}
	if resync := x.resyncPod(ctx, ordinals[0]); resync != nil {
		settings.Resync(resync)
		plannedPods = append(plannedPods, plannedPod{"the resync Job (resyncJob.resources)", *resync})
	}
	return plannedPods, nil
}

func (x *examination) helperSettings(ctx context.Context) (helperpod.Settings, error) {
	m, err := x.session.Clients.Kube.CoreV1().ConfigMaps(x.session.Clients.Namespace).Get(ctx, "rollcall-settings", metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return helperpod.Settings{}, nil
	} else if err != nil {
		return helperpod.Settings{}, err
	}
	return helperpod.Parse(m.Data[helperpod.Variable])
}

// resyncPod returns the pod of a validator's resync Job; nil if a resync without further flags would create none.
func (x *examination) resyncPod(ctx context.Context, ordinal int) *corev1.PodTemplateSpec {
	set, err := workload.StatefulSetOf(ctx, x.session.Clients, x.order, ordinal)
	if err != nil {
		return nil
	}
	planned, err := restorejob.Complete(ctx, x.session.Clients, set, x.units.Each[ordinal].Pod, v1alpha1.ResyncRequest{})
	if err != nil {
		return nil
	}
	job, err := restorejob.New(set, &corev1.Pod{Spec: x.plannedPods[0].pod.Spec}, planned.ResyncRequest, nodeapi.Resync{})
	if err != nil {
		return nil
	}
	return &job.Spec.Template
}
