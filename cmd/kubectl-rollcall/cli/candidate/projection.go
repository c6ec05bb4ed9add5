package candidate

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// This file extends the projected volume through which validators in one StatefulSet get their keys. That volume has a directory for each pod,
// such as validator-0/. A new validator's directory is made by copying that of an existing validator, called the model.

// keyMount is one validator's part of a projected volume that has the keys of all validators.
type keyMount struct {
	pod, secret string
	// entries are the data keys of a Secret that add-candidate generates. The first entry holds the consensus key.
	entries []string
}

// extendProjectedVolume adds the target validator's files to a projected volume. It copies the model validator's entries in the volume's
// list of sources, and replaces the pod name in their paths. It returns the volume, or nil if no volume has this form.
func extendProjectedVolume(pod *corev1.PodSpec, model, target keyMount) *corev1.Volume {
	for i := range pod.Volumes {
		volume := pod.Volumes[i].Projected
		if volume == nil {
			continue
		}
		modelIndex := slices.IndexFunc(volume.Sources, func(s corev1.VolumeProjection) bool {
			return s.Secret != nil && s.Secret.Name == model.secret
		})
		if modelIndex < 0 {
			continue
		}
		secret := copySecretProjection(volume.Sources[modelIndex].Secret, model, target)
		if secret == nil {
			return nil
		}
		for _, source := range volume.Sources {
			copyDownwardAPIFiles(source.DownwardAPI, model, target)
		}
		volume.Sources = append(volume.Sources, corev1.VolumeProjection{Secret: secret})
		return &pod.Volumes[i]
	}
	return nil
}

// copySecretProjection copies the model's Secret projection for the target. It returns nil if the copy would overwrite another validator's
// file or lack the consensus key. It also returns nil if the copy would require an entry that the Secret lacks, because no pod could start
// then.
func copySecretProjection(source *corev1.SecretProjection, model, target keyMount) *corev1.SecretProjection {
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

// copyDownwardAPIFiles copies the model's downward API files for the target.
func copyDownwardAPIFiles(source *corev1.DownwardAPIProjection, model, target keyMount) {
	if source == nil {
		return
	}
	for _, item := range source.Items {
		if file, belongsToModel := strings.CutPrefix(item.Path, model.pod+"/"); belongsToModel {
			item.Path = target.pod + "/" + file
			source.Items = append(source.Items, item)
		}
	}
}
