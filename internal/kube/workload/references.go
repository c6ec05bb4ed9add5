package workload

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// The kinds of objects that a pod refers to.
const (
	KindConfigMap      = "ConfigMap"
	KindSecret         = "Secret"
	KindClaim          = "PersistentVolumeClaim"
	KindServiceAccount = "ServiceAccount"
	KindService        = "Service"
)

// Reference is an object that a pod refers to.
type Reference struct {
	Kind, Name string
	// Keys are the entries that the pod selects.
	Keys []string
	// Optional is true if the pod starts without the object and its keys.
	Optional bool
}

func (r Reference) String() string { return r.Kind + " " + r.Name }

// References returns the objects that a pod's volumes and environment variables refer to, and its ServiceAccount.
func References(pod *corev1.PodSpec) (all []Reference) {
	add := func(kind, name string, optional *bool, items ...corev1.KeyToPath) {
		r := Reference{Kind: kind, Name: name, Optional: optional != nil && *optional}
		for _, item := range items {
			r.Keys = append(r.Keys, item.Key)
		}
		all = append(all, r)
	}
	for _, v := range pod.Volumes {
		volumeReferences(v, add)
	}
	for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
		variableReferences(c, add)
	}
	if name := pod.ServiceAccountName; name != "" && name != "default" {
		add(KindServiceAccount, name, nil)
	}
	return all
}

type addReference func(kind, name string, optional *bool, items ...corev1.KeyToPath)

func volumeReferences(v corev1.Volume, add addReference) {
	switch {
	case v.Secret != nil:
		add(KindSecret, v.Secret.SecretName, v.Secret.Optional, v.Secret.Items...)
	case v.ConfigMap != nil:
		add(KindConfigMap, v.ConfigMap.Name, v.ConfigMap.Optional, v.ConfigMap.Items...)
	case v.PersistentVolumeClaim != nil:
		add(KindClaim, v.PersistentVolumeClaim.ClaimName, nil)
	case v.Projected != nil:
		for _, source := range v.Projected.Sources {
			if s := source.Secret; s != nil {
				add(KindSecret, s.Name, s.Optional, s.Items...)
			}
			if m := source.ConfigMap; m != nil && m.Name != "kube-root-ca.crt" { // Kubernetes maintains that ConfigMap
				add(KindConfigMap, m.Name, m.Optional, m.Items...)
			}
		}
	}
}

func variableReferences(container corev1.Container, add addReference) {
	for _, from := range container.EnvFrom {
		if s := from.SecretRef; s != nil {
			add(KindSecret, s.Name, s.Optional)
		}
		if m := from.ConfigMapRef; m != nil {
			add(KindConfigMap, m.Name, m.Optional)
		}
	}
	for _, e := range container.Env {
		if e.ValueFrom == nil {
			continue
		}
		if s := e.ValueFrom.SecretKeyRef; s != nil {
			add(KindSecret, s.Name, s.Optional, corev1.KeyToPath{Key: s.Key})
		}
		if m := e.ValueFrom.ConfigMapKeyRef; m != nil {
			add(KindConfigMap, m.Name, m.Optional, corev1.KeyToPath{Key: m.Key})
		}
	}
}

// ReferencedNames returns the sorted names of the objects of one kind that a pod refers to.
func ReferencedNames(pod *corev1.PodSpec, kind string) (names []string) {
	for _, r := range References(pod) {
		if r.Kind == kind {
			names = append(names, r.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// NodeConfigMaps returns the ConfigMaps that a pod's node container and its init containers use. It ignores sidecars, which
// may reload their settings without a restart. For a listed pod, use ReferencedNames: it has only these.
func NodeConfigMaps(pod *corev1.Pod) []string {
	starters := slices.DeleteFunc(slices.Clone(pod.Spec.InitContainers), func(c corev1.Container) bool { return c.RestartPolicy != nil })
	used := corev1.PodSpec{Containers: append(starters, NodeContainer(pod))}
	for _, container := range used.Containers {
		for _, v := range pod.Spec.Volumes {
			if slices.ContainsFunc(container.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == v.Name }) {
				used.Volumes = append(used.Volumes, v)
			}
		}
	}
	return ReferencedNames(&used, KindConfigMap)
}

// SecretsOf returns the names of the Secrets that a pod references.
func SecretsOf(pod corev1.PodSpec) []string { return ReferencedNames(&pod, KindSecret) }
