package restartcheck

import (
	"context"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

var (
	// injectorSetting matches the labels and annotations with which a webhook adds secrets to a pod.
	injectorSetting = regexp.MustCompile(`(?i)vault|secret.*inject|inject.*secret`)
	// keySetting matches the words of a command or a variable that may specify the location of a key.
	keySetting = regexp.MustCompile(`(?i)key|secret|priv.?val`)
)

// newKeySource describes a change of the pod that may supply the key in place of the removed mount; empty if there
// is none. othersMount is true if the other validators still get their keys from their Secrets.
func (s *subject) newKeySource(ctx context.Context, previous, next *corev1.Pod, othersMount bool) (string, error) {
	if secret, err := s.newKeySecret(ctx, previous, next); secret != "" || err != nil {
		return secret, err
	}
	for _, v := range s.mounted(next.Spec).Volumes {
		existed := slices.ContainsFunc(previous.Spec.Volumes, func(old corev1.Volume) bool { return equality.Semantic.DeepEqual(old, v) })
		writable, _ := classifyVolume(next, nil, v.Name)
		if !existed &&
			(v.CSI != nil || writable && !othersMount) {
			return "volume " + v.Name, nil
		}
	}
	switch {
	case othersMount:
	case injectorSettings(next).Difference(injectorSettings(previous)).Len() > 0:
		return "an injector", nil
	case !keySettings(next).Equal(keySettings(previous)):
		return "the changed commands or variables", nil
	}
	return "", nil
}

// newKeySecret describes a Secret that only the next pod mounts, that belongs to no validator, and that may hold the key.
func (s *subject) newKeySecret(ctx context.Context, previous, next *corev1.Pod) (string, error) {
	order := s.Units.Order
	known := sets.New(workload.SecretsOf(previous.Spec)...)
	validators, _ := order.First(max(int(s.Network.Spec.Safety.MaxValidators), len(s.Units.Each))) // a list may have fewer names
	for _, o := range validators {
		known.Insert(order.Secret(o))
	}
	entry := order.ConsensusEntry(s.Ordinal)
	for _, name := range workload.SecretsOf(next.Spec) {
		if known.Has(name) || !workload.GetsEntry(&next.Spec, name, entry) {
			continue
		}
		secret, err := s.object(ctx, workload.Reference{Kind: workload.KindSecret, Name: name})
		if err != nil {
			return "", err
		}
		if secret.forbidden || slices.Contains(secret.keys, entry) {
			return "Secret " + name, nil
		}
	}
	return "", nil
}

func injectorSettings(pod *corev1.Pod) sets.Set[string] {
	names := sets.KeySet(pod.Annotations).Union(sets.KeySet(pod.Labels))
	return matching(injectorSetting, names.UnsortedList())
}

func keySettings(pod *corev1.Pod) sets.Set[string] {
	var words []string
	for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		words = append(words, strings.Fields(nodepod.CommandLine(c))...)
		for _, e := range c.Env {
			if e.ValueFrom == nil {
				words = append(words, e.Name+"="+e.Value)
			}
		}
	}
	return matching(keySetting, words)
}

func matching(pattern *regexp.Regexp, words []string) sets.Set[string] {
	return sets.New(slices.DeleteFunc(words, func(word string) bool { return !pattern.MatchString(word) })...)
}
