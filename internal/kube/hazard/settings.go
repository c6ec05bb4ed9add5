package hazard

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/script"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// This file collects the texts in which a chain node's settings may appear, so that the checks can search them for a
// setting such as double_sign_check_height.

// settingSource is a text that may configure a chain node: a file, a command line or an environment.
type settingSource struct {
	text string
	// The origin of the text: either container is set, or configMap and entry are.
	container, configMap, entry string
}

// configMapsOf returns the names of the ConfigMaps that may hold settings of a pod's chain node.
func configMapsOf(pod *corev1.Pod) []string {
	node, spec := workload.NodeContainer(pod), pod.Spec
	// The wrapper rollcall-node takes settings from only one volume, so ignore the other volumes.
	if name, err := nodepod.SettingsConfigMap(spec, node); err == nil && nodepod.UsesWrapper(node) {
		spec.Volumes = slices.DeleteFunc(slices.Clone(spec.Volumes), func(v corev1.Volume) bool {
			return v.ConfigMap == nil || v.ConfigMap.Name != name
		})
	}
	return workload.ReferencedNames(&spec, workload.KindConfigMap)
}

// settingSources returns the settings of a pod that can be read through the Kubernetes API, without comments. The
// source for the chain node's container comes first, because flags and variables override files.
func (s *search) settingSources(ctx context.Context, pod *corev1.Pod) (all []settingSource) {
	node := workload.NodeContainer(pod)
	others := slices.DeleteFunc(slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers), func(c corev1.Container) bool {
		return c.Name == node.Name
	})
	for _, c := range append([]corev1.Container{node}, others...) {
		all = append(all, settingSource{container: c.Name, text: s.containerText(ctx, c)})
	}
	for _, name := range configMapsOf(pod) {
		data := s.configMap(ctx, name)
		for _, entry := range slices.Sorted(maps.Keys(data)) {
			// An entry may be a file, or a variable whose name is the setting.
			all = append(all, settingSource{configMap: name, entry: entry, text: entry + "=" + withoutComments(data[entry])})
		}
	}
	return all
}

// containerText returns a container's environment variables as NAME=VALUE lines, followed by its command line with
// those variables expanded.
func (s *search) containerText(ctx context.Context, container corev1.Container) string {
	var text strings.Builder
	container.Env = slices.Clone(container.Env)
	for i, e := range container.Env {
		if e.ValueFrom != nil && e.ValueFrom.ConfigMapKeyRef != nil {
			container.Env[i] = corev1.EnvVar{Name: e.Name, Value: s.configMap(ctx, e.ValueFrom.ConfigMapKeyRef.Name)[e.ValueFrom.ConfigMapKeyRef.Key]}
		}
		fmt.Fprintf(&text, "%s=%s\n", e.Name, container.Env[i].Value)
	}
	return withoutComments(text.String() + script.Of(container).Text())
}

// withoutComments removes the comments of a file of settings, whose format is not known.
func withoutComments(text string) string {
	var kept strings.Builder
	for line := range strings.Lines(text) {
		if code, _, commented := strings.Cut(" "+line, " # "); commented {
			line = code + "\n"
		}
		if !strings.HasPrefix(strings.TrimSpace(line), "#") {
			kept.WriteString(line)
		}
	}
	return kept.String()
}

// configMap returns the entries of a ConfigMap; none if it is absent or unreadable.
func (s *search) configMap(ctx context.Context, name string) map[string]string {
	if object, requested := s.configMaps[name]; requested {
		return object.Data
	}
	api := s.clients.Kube.CoreV1().ConfigMaps(s.clients.Namespace)
	object, err := api.Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsForbidden(err) && name == nodeapi.SettingsConfigMap {
		// Rollcall's Role always permits patching this ConfigMap, even where it does not permit reading it. The dry run
		// of an empty patch changes nothing and returns the object.
		object, err = api.Patch(ctx, name, types.MergePatchType, []byte("{}"), metav1.PatchOptions{
			FieldManager: fieldmanager.RollcallName, DryRun: []string{metav1.DryRunAll},
		})
	}
	s.configMaps[name] = &corev1.ConfigMap{}
	if err == nil {
		s.configMaps[name] = object
	} else if !apierrors.IsNotFound(err) {
		s.addUnchecked(diag.DoubleSignHeight, "cannot read ConfigMap %s, which may set double_sign_check_height: %v", name, err)
	}
	return s.configMaps[name].Data
}
