// Package configcopy lets a rollback restore the ConfigMaps that a node's pod mounts or reads variables from.
//
// A StatefulSet revision has only the names of those ConfigMaps, and an edit is in place before the restart that tests it.
// So Rollcall keeps a copy of each ConfigMap from the time when the nodes were seen to work with it.
package configcopy

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// WorkingName returns the name of the ConfigMap that has the content with which the nodes last worked.
func WorkingName(name string) string { return name + ".rollcall-working" }

// RejectedName returns the name of the ConfigMap that has the content which the last rollback has replaced.
func RejectedName(name string) string { return name + ".rollcall-rejected" }

// Names returns the ConfigMaps of a listed pod that a rollback restores. It leaves out those of rollcall-node: a genesis does
// not change, and the wrapper returns to its previous settings by itself.
func Names(pod *corev1.Pod) []string {
	if pod == nil {
		return nil
	}
	names := workload.ReferencedNames(&pod.Spec, workload.KindConfigMap)
	if nodepod.UsesWrapper(workload.NodeContainer(pod)) {
		names = slices.DeleteFunc(names, func(name string) bool { return name == nodeapi.SettingsConfigMap || name == nodeapi.GenesisConfigMap })
	}
	return names
}

// Record copies each ConfigMap whose present content all of the working pods that use it have loaded. It reads only
// the ConfigMaps of pods that have become ready after since.
func Record(ctx context.Context, clients *kube.Clients, working []*corev1.Pod, since time.Time) error {
	type location struct{ cluster, name string }
	users := map[location][]*corev1.Pod{}
	for _, pod := range working {
		for _, name := range Names(pod) {
			at := location{kube.ClusterOf(pod), name}
			users[at] = append(users[at], pod)
		}
	}
	var errs []error
	for at, pods := range users {
		if slices.ContainsFunc(pods, func(pod *corev1.Pod) bool { return !workload.ReadyCondition(pod).LastTransitionTime.Time.Before(since) }) {
			errs = append(errs, record(ctx, clients.ForCluster(at.cluster), at.name, pods))
		}
	}
	return errors.Join(errs...)
}

func record(ctx context.Context, clients *kube.Clients, name string, pods []*corev1.Pod) error {
	current, err := get(ctx, clients, name)
	if current == nil || ptr.Deref(current.Immutable, false) ||
		slices.ContainsFunc(pods, func(pod *corev1.Pod) bool { return changedAfterStart(current, pod) }) {
		return err
	}
	working, err := get(ctx, clients, WorkingName(name))
	if err != nil || working != nil && haveSameContent(current, working) {
		return err
	}
	var owners []metav1.OwnerReference
	if owner := metav1.GetControllerOf(pods[0]); owner != nil {
		owners = []metav1.OwnerReference{{APIVersion: owner.APIVersion, Kind: owner.Kind, Name: owner.Name, UID: owner.UID}}
	}
	return save(ctx, clients, WorkingName(name), current, owners)
}

// Changed returns the ConfigMaps that were edited after a pod's start, and that Restore can restore.
func Changed(ctx context.Context, clients *kube.Clients, pod *corev1.Pod) (names []string, _ error) {
	for _, name := range Names(pod) {
		current, working, err := getBoth(ctx, clients, name)
		if err != nil && !apierrors.IsForbidden(err) {
			return nil, err
		}
		if working != nil && changedAfterStart(current, pod) {
			names = append(names, name)
		}
	}
	return names, nil
}

// IsWorking reports whether a ConfigMap is known to have the content with which the nodes last worked.
func IsWorking(ctx context.Context, clients *kube.Clients, configMap *corev1.ConfigMap) bool {
	working, _ := get(ctx, clients, WorkingName(configMap.Name))
	return working != nil && haveSameContent(configMap, working)
}

// Differs reports whether Restore would change one of the ConfigMaps.
func Differs(ctx context.Context, clients *kube.Clients, names []string) (bool, error) {
	for _, name := range names {
		if _, working, err := getBoth(ctx, clients, name); err != nil || working != nil {
			return err == nil, err
		}
	}
	return false, nil
}

// Restore gives a ConfigMap the content with which the nodes last worked. It first saves the present content under RejectedName.
func Restore(ctx context.Context, clients *kube.Clients, name string) error {
	current, working, err := getBoth(ctx, clients, name)
	if working == nil {
		return err
	}
	if err := save(ctx, clients, RejectedName(name), current, working.OwnerReferences); err != nil {
		return err
	}
	restored, err := replaceFields(ctx, clients, current, field{"/data", working.Data}, field{"/binaryData", working.BinaryData})
	if err != nil {
		return err
	}
	// Return the entries to their previous managers. The server-side apply of the user's fix would otherwise conflict with Rollcall.
	_, err = replaceFields(ctx, clients, restored, field{"/metadata/managedFields", current.ManagedFields})
	return err
}

// field is a JSON pointer with its new value.
type field struct {
	path  string
	value any
}

// replaceFields patches a ConfigMap, unless it has changed since it was read.
func replaceFields(ctx context.Context, clients *kube.Clients, read *corev1.ConfigMap, fields ...field) (*corev1.ConfigMap, error) {
	var operations []map[string]any
	for _, f := range append(fields, field{"/metadata/resourceVersion", read.ResourceVersion}) {
		operations = append(operations, map[string]any{"op": "add", "path": f.path, "value": f.value})
	}
	patch, err := json.Marshal(operations)
	if err != nil {
		return nil, err
	}
	patched, err := clients.Kube.CoreV1().ConfigMaps(clients.Namespace).Patch(ctx, read.Name, types.JSONPatchType, patch,
		metav1.PatchOptions{FieldManager: fieldmanager.RollcallName})
	if apierrors.IsConflict(err) {
		return nil, fault.New(fault.Transient, "ConfigMap %s was changed during its rollback", read.Name).Wrap(err)
	}
	return patched, kube.WrapAPIError(err, "patch", "configmaps", clients.Namespace, read.Name)
}

// save writes a copy by a server-side apply, because RBAC can limit only that kind of creation to a name.
func save(ctx context.Context, clients *kube.Clients, name string, source *corev1.ConfigMap, owners []metav1.OwnerReference) error {
	manifest, err := json.Marshal(corev1.ConfigMap{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"},
		ObjectMeta: metav1.ObjectMeta{Name: name, OwnerReferences: owners, Labels: map[string]string{"app.kubernetes.io/part-of": "rollcall"}},
		Data:       source.Data, BinaryData: source.BinaryData,
	})
	if err != nil {
		return err
	}
	_, err = clients.Kube.CoreV1().ConfigMaps(clients.Namespace).Patch(ctx, name, types.ApplyPatchType, manifest,
		metav1.PatchOptions{FieldManager: fieldmanager.RollcallName, Force: new(true)})
	return kube.WrapAPIError(err, "create", "configmaps", clients.Namespace, name)
}

// getBoth returns a ConfigMap and its working copy. The copy is nil unless both exist, and differ.
func getBoth(ctx context.Context, clients *kube.Clients, name string) (current, working *corev1.ConfigMap, err error) {
	if current, err = get(ctx, clients, name); current == nil || ptr.Deref(current.Immutable, false) {
		return nil, nil, err
	}
	if working, err = get(ctx, clients, WorkingName(name)); working == nil || haveSameContent(current, working) {
		return current, nil, err
	}
	return current, working, nil
}

// get returns nil if the ConfigMap does not exist.
func get(ctx context.Context, clients *kube.Clients, name string) (*corev1.ConfigMap, error) {
	configMap, err := clients.Kube.CoreV1().ConfigMaps(clients.Namespace).Get(ctx, name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return nil, nil //nolint:nilnil // a missing ConfigMap is no error here
	case err != nil:
		return nil, kube.WrapAPIError(err, "get", "configmaps", clients.Namespace, name)
	}
	return configMap, nil
}

func haveSameContent(a, b *corev1.ConfigMap) bool {
	return maps.Equal(a.Data, b.Data) && maps.EqualFunc(a.BinaryData, b.BinaryData, bytes.Equal)
}

// changedAfterStart reports whether a pod's node may have loaded other content. A restarted container does not count
// as a start, because the kubelet updates a mounted ConfigMap with a delay.
func changedAfterStart(configMap *corev1.ConfigMap, pod *corev1.Pod) bool {
	start := pod.CreationTimestamp.Time
	if node := workload.NodeContainerStatus(pod); node.RestartCount == 0 && node.State.Running != nil {
		start = node.State.Running.StartedAt.Time
	}
	_, dataWritten := fieldmanager.LastWrite(configMap.ManagedFields, "data")
	_, binaryWritten := fieldmanager.LastWrite(configMap.ManagedFields, "binaryData")
	return configMap.CreationTimestamp.After(start) || dataWritten.After(start) || binaryWritten.After(start)
}
