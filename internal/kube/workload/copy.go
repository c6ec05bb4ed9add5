package workload

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// If spec.workload.template names a StatefulSet, Rollcall creates the StatefulSet of each new validator as a copy of
// it. This file builds that copy, and makes sure that the copy gets its own key and volume.

// ValidatorLabel holds the validator's name on the pods of a StatefulSet that Rollcall has copied. A pod can read it
// through the downward API to select its own settings.
const ValidatorLabel = "rollcall.dev/validator"

// maxStatefulSetNameLength is the longest StatefulSet name that can create pods. Their revision label adds a dash and
// ten characters, and a label value has at most 63.
const maxStatefulSetNameLength = 52

// copyFor builds the StatefulSet of a new validator, as a copy of the StatefulSet that spec.workload.template names.
func (w *namedWorkloads) copyFor(ctx context.Context, ordinal int) (*appsv1.StatefulSet, error) {
	source, err := w.set(w.copySource).Get(ctx)
	if err != nil {
		return nil, err
	}
	sourceValidator, ok := w.layout.ValidatorNameOfStatefulSet(source.Name)
	if !ok {
		return nil, fault.New(fault.Config, "spec.workload.template %s does not match the name pattern %s of spec.workload.statefulSet",
			source.Name, w.layout.StatefulSetPattern())
	}
	sourceSecret, err := w.layout.ExpandPlaceholdersForName(w.secret, sourceValidator)
	if err != nil {
		return nil, err
	}
	secret := w.layout.ExpandPlaceholders(w.secret, ordinal)
	if secret == sourceSecret {
		if err := requireDistinctKeys(w.layout, source, sourceValidator, secret); err != nil {
			return nil, err
		}
	}
	return copyStatefulSet(source, w.layout.StatefulSetName(ordinal), w.layout.Name(ordinal), sourceSecret, secret)
}

// requireDistinctKeys returns an error if all copies of source would load the same consensus key from a Secret that the
// validators share. A copy differs from source only in its name and its ValidatorLabel, so the pod must use one of the
// two to select its entry of the Secret. name is the name of the validator that source runs.
func requireDistinctKeys(layout roster.Layout, source *appsv1.StatefulSet, name, secret string) error {
	entry, err := layout.ExpandPlaceholdersForName(layout.ConsensusEntryPattern(), name)
	if err != nil {
		return err
	}
	encoded, err := json.Marshal(source.Spec.Template.Spec)
	if err != nil {
		return fmt.Errorf("encode the pod template of StatefulSet %s: %w", source.Name, err)
	}
	podJSON := string(encoded)
	readsOwnName := strings.Contains(podJSON, `"metadata.labels['`+ValidatorLabel+`']"`) || strings.Contains(podJSON, `"metadata.name"`)
	// The copies get distinct keys if all of the following are true:
	//   - The name of the Secret's entry depends on the validator, as in {name}.json.
	//   - The pod reads its own name or label.
	//   - The pod does not hard-code the entry of the source's validator.
	if entry != layout.ConsensusEntryPattern() && readsOwnName && !strings.Contains(podJSON, entry) {
		return nil
	}
	return fault.New(fault.Config, "StatefulSet %s cannot be copied: all validators share Secret %s, and a copy would sign with the template's key (entry %s)",
		source.Name, secret, entry).
		WithAdvice("give each validator its own Secret with {name} in spec.keys.secret, or select the entry by the label %s through the downward API",
			ValidatorLabel)
}

// copyStatefulSet returns a validator's StatefulSet with the spec of source, but with secret in place of sourceSecret.
// It does not copy the labels and annotations of source. Helm or a GitOps tool would recognize its own labels on the
// copy, find no manifest for the copy, and delete it.
func copyStatefulSet(source *appsv1.StatefulSet, name, validator, sourceSecret, secret string) (*appsv1.StatefulSet, error) {
	if len(name) > maxStatefulSetNameLength {
		return nil, fault.New(fault.Config, "StatefulSet %s could not create pods: its name is longer than %d characters", name, maxStatefulSetNameLength)
	}
	result := &appsv1.StatefulSet{
		ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: source.Namespace, Labels: map[string]string{ValidatorLabel: validator, v1alpha1.GuardedLabel: "true"}},
	}
	source.Spec.DeepCopyInto(&result.Spec)
	one := int32(1)
	result.Spec.Replicas = &one
	result.Spec.PersistentVolumeClaimRetentionPolicy = nil // without a policy, Kubernetes keeps the claims
	if result.Spec.Selector == nil {
		result.Spec.Selector = &metav1.LabelSelector{}
	}
	for _, labels := range []*map[string]string{&result.Spec.Selector.MatchLabels, &result.Spec.Template.Labels} {
		if *labels == nil {
			*labels = map[string]string{}
		}
		(*labels)[ValidatorLabel] = validator
	}
	pod := &result.Spec.Template.Spec
	hasOwnKeyAndData := replaceSecret(pod, sourceSecret, secret)
	for _, v := range pod.Volumes {
		hasOwnKeyAndData = hasOwnKeyAndData && v.PersistentVolumeClaim == nil
	}
	if !hasOwnKeyAndData || len(result.Spec.VolumeClaimTemplates) == 0 {
		return nil, fault.New(fault.Config, "StatefulSet %s cannot be copied: each copy needs its own volume and keys", source.Name).
			WithAdvice("add a volumeClaimTemplate to the StatefulSet, and mount its Secret %s", sourceSecret)
	}
	return result, nil
}

// replaceSecret replaces a pod's references to the Secret named from with references to the Secret named to, and
// reports whether there were any.
func replaceSecret(pod *corev1.PodSpec, from, to string) (found bool) {
	swap := func(name *string) {
		if *name == from {
			*name, found = to, true
		}
	}
	for i := range pod.Volumes {
		if s := pod.Volumes[i].Secret; s != nil {
			swap(&s.SecretName)
		}
		if p := pod.Volumes[i].Projected; p != nil {
			for j := range p.Sources {
				if s := p.Sources[j].Secret; s != nil {
					swap(&s.Name)
				}
			}
		}
	}
	for _, containers := range [][]corev1.Container{pod.InitContainers, pod.Containers} {
		for i := range containers {
			for j := range containers[i].EnvFrom {
				if s := containers[i].EnvFrom[j].SecretRef; s != nil {
					swap(&s.Name)
				}
			}
			for j := range containers[i].Env {
				if v := containers[i].Env[j].ValueFrom; v != nil && v.SecretKeyRef != nil {
					swap(&v.SecretKeyRef.Name)
				}
			}
		}
	}
	return found
}
