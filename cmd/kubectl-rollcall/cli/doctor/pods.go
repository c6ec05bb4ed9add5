package doctor

import (
	"context"
	"maps"
	"regexp"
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
	"github.com/rollcall-dev/rollcall/internal/runs"
)

// plannedPod is a pod that Rollcall would create. doctor submits it as a dry run, to see whether the API server would admit it.
type plannedPod struct {
	source string // the template that the pod comes from, for messages
	pod    corev1.PodTemplateSpec
}

// equivalenceKey returns a text that is equal for pods that differ only in the commands that they run. One dry run covers all such pods.
func (p plannedPod) equivalenceKey() string {
	pod := p.pod.DeepCopy()
	delete(pod.Labels, "rollcall.dev/operation")
	for i := range pod.Spec.Containers {
		c := &pod.Spec.Containers[i]
		c.Name, c.Command, c.Env = "", nil, nil
	}
	return pod.String()
}

// workflowPods approximates the pods that Argo builds from a WorkflowTemplate. The images of Argo's own containers and of a future upgrade
// are not known here, so the pods use Rollcall's image in their place.
func workflowPods(workflowTemplate *wfv1.WorkflowTemplate) (plannedPods []plannedPod, err error) {
	image := ""
	for _, template := range workflowTemplate.Spec.Templates {
		if template.Container == nil {
			continue
		}
		pod := corev1.PodTemplateSpec{}
		pod.Labels, pod.Annotations = template.Metadata.Labels, template.Metadata.Annotations
		spec := &pod.Spec
		if err := yaml.Unmarshal([]byte(argoTag.ReplaceAllString(template.PodSpecPatch, "null")), spec); err != nil {
			return nil, err
		}
		spec.RestartPolicy = corev1.RestartPolicyNever
		spec.ServiceAccountName, spec.SecurityContext = template.ServiceAccountName, template.SecurityContext
		spec.NodeSelector, spec.Tolerations = template.NodeSelector, template.Tolerations
		spec.PriorityClassName = template.PriorityClassName
		spec.Volumes = slices.Concat(workflowTemplate.Spec.Volumes, template.Volumes)
		if template.Name != runs.TryImageTemplate { // its affinity has unresolved parameters
			spec.Affinity = template.Affinity
		}
		for _, c := range containersOf(template) {
			if !strings.Contains(c.Image, "{{") {
				image = c.Image
			}
			spec.Containers = append(spec.Containers, c)
		}
		for _, containers := range [][]corev1.Container{spec.InitContainers, spec.Containers} {
			for i := range containers {
				containers[i].Image = image
			}
		}
		plannedPods = append(plannedPods, plannedPod{"WorkflowTemplate " + workflowTemplate.Name, pod})
	}
	return plannedPods, nil
}

// argoTag matches an expression that Argo evaluates, up to the end of its line.
var argoTag = regexp.MustCompile(`\{\{=.*`)

// containersOf returns the containers that a template defines.
func containersOf(template wfv1.Template) []corev1.Container {
	main := *template.Container
	main.Name = "main"
	containers := []corev1.Container{main}
	for _, sidecar := range template.Sidecars {
		containers = append(containers, sidecar.Container)
	}
	return containers
}

// helperPods returns the extra pods that operations would create for the first validator: a pod that pulls an image in advance, and the pod of
// the Job that replaces the validator's chain data in a resync.
func (e *examination) helperPods(ctx context.Context) ([]plannedPod, error) {
	if e.workloads == nil {
		return nil, nil
	}
	nodePods := e.workloads.Pods()
	ordinals := slices.DeleteFunc(slices.Sorted(maps.Keys(nodePods)), e.layout.LacksPodTemplate)
	if len(ordinals) == 0 {
		return nil, nil
	}
	settings, err := e.helperSettings(ctx)
	if err != nil {
		return nil, err
	}
	validatorPod := nodePods[ordinals[0]]
	nodeContainer := workload.NodeContainer(validatorPod)
	pullPod := pullpod.New(validatorPod, &validatorPod.Spec, []string{nodeContainer.Image})
	settings.ApplyToPullPod(pullPod)
	plannedPods := []plannedPod{{"an image pull (pullResources)", corev1.PodTemplateSpec{ObjectMeta: pullPod.ObjectMeta, Spec: pullPod.Spec}}}
	if e.workloads.SharedStatefulSet != nil || nodepod.UsesWrapper(nodeContainer) { // in these setups, a resync does not use a Job
		return plannedPods, nil
	}
	if resync := e.resyncPod(ctx, ordinals[0]); resync != nil {
		settings.ApplyToResyncPod(resync)
		plannedPods = append(plannedPods, plannedPod{"the resync Job (resyncJob.resources)", *resync})
	}
	return plannedPods, nil
}

func (e *examination) helperSettings(ctx context.Context) (helperpod.Settings, error) {
	configMap, err := e.session.Clients.Kube.CoreV1().ConfigMaps(e.session.Clients.Namespace).Get(ctx, "rollcall-settings", metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return helperpod.Settings{}, nil
	} else if err != nil {
		return helperpod.Settings{}, err
	}
	return helperpod.Parse(configMap.Data[helperpod.SettingsEnvVar])
}

// resyncPod returns the pod of a validator's resync Job. It returns nil if a resync with the default flags would create no Job.
func (e *examination) resyncPod(ctx context.Context, ordinal int) *corev1.PodTemplateSpec {
	set, err := workload.StatefulSetOf(ctx, e.session.Clients, e.layout, ordinal)
	if err != nil {
		return nil
	}
	planned, err := restorejob.CompleteRequest(ctx, e.session.Clients, set, e.workloads.ByOrdinal[ordinal].Pod, v1alpha1.ResyncRequest{})
	if err != nil {
		return nil
	}
	job, err := restorejob.New(set, &corev1.Pod{Spec: e.plannedPods[0].pod.Spec}, planned.ResyncRequest, nodeapi.ResyncRequest{})
	if err != nil {
		return nil
	}
	return &job.Spec.Template
}
