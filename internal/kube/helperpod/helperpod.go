// Package helperpod applies an installation's settings to the pods that a step creates: the pods that
// pull images, and the pod of the resync Job. Their scheduling and user follow from the validator.
package helperpod

import (
	"encoding/json"
	"maps"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Variable is the environment variable that has the Settings as JSON.
const Variable = "ROLLCALL_HELPER_PODS"

// Settings are what a cluster's policies may require of the pods.
type Settings struct {
	Labels          map[string]string            `json:"labels"`
	Annotations     map[string]string            `json:"annotations"`
	PullResources   *corev1.ResourceRequirements `json:"pullResources"`
	ResyncResources *corev1.ResourceRequirements `json:"resyncResources"`
}

// Parse returns the settings in the value of Variable, which may be empty.
func Parse(value string) (s Settings, err error) {
	if value == "" {
		return s, nil
	}
	d := json.NewDecoder(strings.NewReader(value))
	d.DisallowUnknownFields()
	if err := d.Decode(&s); err != nil {
		return s, fault.New(fault.Config, "%s is invalid: %w", Variable, err).
			Hint("correct it: %s", remedy.Kubectl("edit configmap rollcall-settings"))
	}
	return s, nil
}

// Pull applies the settings to a pod that pulls images.
func (s Settings) Pull(p *corev1.Pod) { s.apply(&p.ObjectMeta, &p.Spec, s.PullResources) }

// Resync applies the settings to the pod template of a resync Job.
func (s Settings) Resync(t *corev1.PodTemplateSpec) {
	s.apply(&t.ObjectMeta, &t.Spec, s.ResyncResources)
}

func (s Settings) apply(meta *metav1.ObjectMeta, spec *corev1.PodSpec, resources *corev1.ResourceRequirements) {
	// Selectors depend on Rollcall's own labels, so those take precedence.
	meta.Labels, meta.Annotations = merged(s.Labels, meta.Labels), merged(meta.Annotations, s.Annotations)
	for i := 0; resources != nil && i < len(spec.Containers); i++ {
		spec.Containers[i].Resources = *resources
	}
}

func merged(base, overrides map[string]string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, base)
	maps.Copy(all, overrides)
	return all
}
