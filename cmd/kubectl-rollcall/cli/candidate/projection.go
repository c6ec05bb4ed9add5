package candidate

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// slot is one validator's part of a projected volume that has the keys of all validators.
type slot struct {
	pod, secret string
	// entries are those of a generated Secret, with the consensus key first.
	entries []string
}

// project gives a validator the files that a projected volume has for another, with its own pod name in their paths.
// It returns that volume, or nil if no volume has this form.
func project(pod *corev1.PodSpec, model, to slot) *corev1.Volume {
	for i := range pod.Volumes {
		volume := pod.Volumes[i].Projected
		if volume == nil {
			continue
		}
		at := slices.IndexFunc(volume.Sources, func(s corev1.VolumeProjection) bool { return s.Secret != nil && s.Secret.Name == model.secret })
		if at < 0 {
			continue
		}
		secret := projectSecret(volume.Sources[at].Secret, model, to)
		if secret == nil {
			return nil
		}
		for _, source := range volume.Sources {
			projectFields(source.DownwardAPI, model, to)
		}
		volume.Sources = append(volume.Sources, corev1.VolumeProjection{Secret: secret})
		return &pod.Volumes[i]
	}
	return nil
}

// projectSecret returns nil if the copy would replace another validator's file, lack the consensus key, or require
// an entry that the Secret does not have. The last would keep every pod from starting.
func projectSecret(source *corev1.SecretProjection, model, to slot) *corev1.SecretProjection {
	secret, hasKey := source.DeepCopy(), false
	secret.Name = to.secret
	optional := secret.Optional != nil && *secret.Optional
	for i, item := range secret.Items {
		if !strings.Contains(item.Path, model.pod) || !optional && !slices.Contains(to.entries, item.Key) {
			return nil
		}
		secret.Items[i].Path, hasKey = strings.Replace(item.Path, model.pod, to.pod, 1), hasKey || item.Key == to.entries[0]
	}
	if !hasKey {
		return nil
	}
	return secret
}

func projectFields(source *corev1.DownwardAPIProjection, model, to slot) {
	if source == nil {
		return
	}
	for _, item := range source.Items {
		if file, own := strings.CutPrefix(item.Path, model.pod+"/"); own {
			item.Path = to.pod + "/" + file
			source.Items = append(source.Items, item)
		}
	}
}
