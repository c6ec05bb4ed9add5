package candidate

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// keyMount is one validator's part of a projected volume that has the keys of all validators.
type keyMount struct {
	pod, secret string
	// entries are the data keys of a generated Secret. The first is that of the consensus key.
	entries []string
}

// project adds the target validator's files to a projected volume. It copies the sources of the model validator, and
// replaces the pod name in their paths. It returns the volume, or nil if no volume has this form.
func project(pod *corev1.PodSpec, model, target keyMount) *corev1.Volume {
	for i := range pod.Volumes {
		volume := pod.Volumes[i].Projected
		if volume == nil {
			continue
		}
		at := slices.IndexFunc(volume.Sources, func(s corev1.VolumeProjection) bool {
			return s.Secret != nil && s.Secret.Name == model.secret
		})
		if at < 0 {
			continue
		}
		secret := projectSecret(volume.Sources[at].Secret, model, target)
		if secret == nil {
			return nil
		}
		for _, source := range volume.Sources {
			projectFields(source.DownwardAPI, model, target)
		}
		volume.Sources = append(volume.Sources, corev1.VolumeProjection{Secret: secret})
		return &pod.Volumes[i]
	}
	return nil
}

// projectSecret copies the model's Secret projection for the target. It returns nil if the copy would overwrite
// another validator's file or lack the consensus key. It also returns nil if the copy would require an entry that
// the Secret lacks, because no pod could start then.
func projectSecret(source *corev1.SecretProjection, model, target keyMount) *corev1.SecretProjection {
	secret, hasKey := source.DeepCopy(), false
	secret.Name = target.secret
	optional := secret.Optional != nil && *secret.Optional
	for i, item := range secret.Items {
		if !strings.Contains(item.Path, model.pod) || !optional && !slices.Contains(target.entries, item.Key) {
			return nil
		}
		secret.Items[i].Path = strings.Replace(item.Path, model.pod, target.pod, 1)
		hasKey = hasKey || item.Key == target.entries[0]
	}
	if !hasKey {
		return nil
	}
	return secret
}

// projectFields copies the model's downward API files for the target.
func projectFields(source *corev1.DownwardAPIProjection, model, target keyMount) {
	if source == nil {
		return
	}
	for _, item := range source.Items {
		if file, own := strings.CutPrefix(item.Path, model.pod+"/"); own {
			item.Path = target.pod + "/" + file
			source.Items = append(source.Items, item)
		}
	}
}
