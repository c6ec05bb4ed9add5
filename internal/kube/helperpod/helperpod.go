// Package helperpod applies an administrator's labels, annotations and resources to the helper pods that Rollcall
// creates. These are the pods that pull images in advance, and the pod of the resync Job, which replaces a node's chain
// data. The scheduling and the user ID of those pods are copied from the validator, and cannot be configured.
package helperpod

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// SettingsEnvVar is the environment variable that has the Settings as JSON.
const SettingsEnvVar = "ROLLCALL_HELPER_PODS"

// Settings are what a cluster's policies may require of the pods.
type Settings struct {
	Labels          map[string]string            `json:"labels"`
	Annotations     map[string]string            `json:"annotations"`
	PullResources   *corev1.ResourceRequirements `json:"pullResources"`
	ResyncResources *corev1.ResourceRequirements `json:"resyncResources"`
}

// Parse decodes the value of SettingsEnvVar, which may be empty.
func Parse(value string) (settings Settings, err error) {
	if value == "" {
		return settings, nil
	}
	decoder := json.NewDecoder(strings.NewReader(value))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&settings); err != nil {
		return settings, fault.New(fault.Config, "%s is invalid: %w", SettingsEnvVar, err).
			WithAdvice("correct it: %s", remedy.Kubectl("edit configmap rollcall-settings"))
	}
	return settings, nil
}

// ApplyToPullPod applies the settings to a pod that pulls images.
func (s Settings) ApplyToPullPod(pod *corev1.Pod) {
	s.apply(&pod.ObjectMeta, &pod.Spec, s.PullResources)
}

// ApplyToResyncPod applies the settings to the pod template of a resync Job.
func (s Settings) ApplyToResyncPod(t *corev1.PodTemplateSpec) {
	s.apply(&t.ObjectMeta, &t.Spec, s.ResyncResources)
}

func (s Settings) apply(meta *metav1.ObjectMeta, spec *corev1.PodSpec, resources *corev1.ResourceRequirements) {
	// Rollcall's own labels take precedence, because selectors depend on them. For annotations, the settings take
	// precedence.
	meta.Labels, meta.Annotations = merged(s.Labels, meta.Labels), merged(meta.Annotations, s.Annotations)
	for i := 0; resources != nil && i < len(spec.Containers); i++ {
		spec.Containers[i].Resources = *resources
	}
}

// RollcallImage returns the image of Rollcall's container in one of its pods.
func RollcallImage(pod *corev1.Pod) (string, error) {
	for _, container := range pod.Spec.Containers {
		if slices.ContainsFunc(container.Env, func(e corev1.EnvVar) bool { return e.Name == "ROLLCALL_POD" }) {
			return container.Image, nil
		}
	}
	return "", fault.New(fault.Config, "pod %s has no container of Rollcall", pod.Name)
}

func merged(base, overrides map[string]string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, base)
	maps.Copy(all, overrides)
	return all
}
