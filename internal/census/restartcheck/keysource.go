package restartcheck

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/kube/script"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// This file handles a new pod template that no longer mounts the Secret with a validator's consensus key. It searches
// the template for signs that the key now comes from somewhere else, such as another Secret, a CSI volume or an
// injector.

var (
	// injectorPattern matches the labels and annotations with which a webhook adds secrets to a pod.
	injectorPattern = regexp.MustCompile(`(?i)vault|secret.*inject|inject.*secret`)
	// keyLocationPattern matches the words of a command or a variable that may specify the location of a key.
	keyLocationPattern = regexp.MustCompile(`(?i)key|secret|priv.?val`)
)

// findReplacementKeySource compares the previous pod with the next pod, and names a change that might supply the key in place of
// the removed mount, such as "volume keys". It is empty if there is no such change. othersMountSecrets is true if the
// other validators still get their keys from their Secrets.
func (in *checkInput) findReplacementKeySource(ctx context.Context, previous, next *corev1.Pod, othersMountSecrets bool) (string, error) {
	if secret, err := in.findReplacementKeySecret(ctx, previous, next); secret != "" || err != nil {
		return secret, err
	}
	for _, volume := range withMountedVolumesOnly(next.Spec, in.nodeState.VolumeClaimNames).Volumes {
		existed := slices.ContainsFunc(previous.Spec.Volumes, func(old corev1.Volume) bool { return equality.Semantic.DeepEqual(old, volume) })
		writable, _ := classifyVolume(next, nil, volume.Name)
		if !existed &&
			(volume.CSI != nil || writable && !othersMountSecrets) {
			return "volume " + volume.Name, nil
		}
	}
	switch {
	case othersMountSecrets:
		// An injector or a changed command would supply the keys of all validators that share the pod template. The
		// other validators still mount their Secrets, so neither explains why only this validator's mount is gone.
	case injectorSettings(next).Difference(injectorSettings(previous)).Len() > 0:
		return "an injector", nil
	case !keySettings(next).Equal(keySettings(previous)):
		return "the changed commands or variables", nil
	}
	return "", nil
}

// findReplacementKeySecret describes a Secret that only the next pod mounts, that belongs to no validator, and that may hold the key.
func (in *checkInput) findReplacementKeySecret(ctx context.Context, previous, next *corev1.Pod) (string, error) {
	layout := in.NodeStates.Layout
	knownSecrets := sets.New(workload.SecretsOf(previous.Spec)...)
	// The error only means that the spec lists fewer validators than requested. All listed validators are still returned.
	validators, _ := layout.ValidatorsForCount(max(int(in.Network.Spec.Safety.MaxValidators), len(in.NodeStates.ByOrdinal)))
	for _, ordinal := range validators {
		knownSecrets.Insert(layout.SecretName(ordinal))
	}
	entry := layout.ConsensusKeyEntry(in.Ordinal)
	for _, name := range workload.SecretsOf(next.Spec) {
		if knownSecrets.Has(name) || !workload.ReadsSecretEntry(&next.Spec, name, entry) {
			continue
		}
		secret, err := in.referencedObject(ctx, in.Ordinal, workload.Reference{Kind: workload.KindSecret, Name: name})
		if err != nil {
			return "", err
		}
		if secret.forbidden || slices.Contains(secret.keys, entry) {
			return "Secret " + name, nil
		}
	}
	return "", nil
}

// injectorSettings returns the names of the pod's labels and annotations that match injectorPattern.
func injectorSettings(pod *corev1.Pod) sets.Set[string] {
	names := sets.KeySet(pod.Annotations).Union(sets.KeySet(pod.Labels))
	return matching(injectorPattern, names.UnsortedList())
}

// keySettings returns the words in the pod's commands and environment variables that match keyLocationPattern.
func keySettings(pod *corev1.Pod) sets.Set[string] {
	var words []string
	for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		words = append(words, strings.Fields(script.Of(c).Text())...)
		for _, e := range c.Env {
			if e.ValueFrom == nil {
				words = append(words, e.Name+"="+e.Value)
			}
		}
	}
	return matching(keyLocationPattern, words)
}

func matching(pattern *regexp.Regexp, words []string) sets.Set[string] {
	return sets.New(slices.DeleteFunc(words, func(word string) bool { return !pattern.MatchString(word) })...)
}
