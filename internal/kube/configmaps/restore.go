package configmaps

import (
	"context"
	"encoding/json"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Edit compares a ConfigMap with the content with which the nodes last worked.
type Edit struct {
	// Digest is that of the present content.
	Digest string
	// IsUndone is true if the ConfigMap has the content of its working copy.
	IsUndone bool
	// Obstacle is why a rollback cannot restore the ConfigMap; empty if it can, or need not.
	Obstacle string

	clients         *kube.Clients
	source, working *corev1.ConfigMap
}

// CanRestore reports whether Restore would change the ConfigMap.
func (e Edit) CanRestore() bool { return !e.IsUndone && e.Obstacle == "" }

// ReadEdit reads a ConfigMap and its working copy.
func (k *Keeper) ReadEdit(ctx context.Context, cluster, name string) (Edit, error) {
	edit, err := k.readEdit(ctx, cluster, name)
	if apierrors.IsForbidden(err) {
		edit.Obstacle, err = "Rollcall lacks a permission: "+fault.Describe(err).Summary, nil
	}
	return edit, err
}

func (k *Keeper) readEdit(ctx context.Context, cluster, name string) (edit Edit, err error) {
	edit.clients = k.clients.ForCluster(cluster)
	if edit.source, err = get(ctx, edit.clients, name); edit.source == nil {
		edit.Obstacle = "it does not exist"
		return edit, err
	}
	edit.Digest = Digest(edit.source)
	if edit.working, err = get(ctx, edit.clients, WorkingName(name)); err != nil {
		return edit, err
	}
	edit.IsUndone = edit.working != nil && haveSameContent(edit.source, edit.working)
	if edit.IsUndone {
		return edit, nil
	}
	if edit.Obstacle, err = k.obstacle(ctx, cluster, edit.source, edit.working); edit.Obstacle == "" && edit.working == nil {
		edit.Obstacle = "Rollcall has no copy of it"
	}
	return edit, err
}

// Restore gives the ConfigMap the content with which the nodes last worked. It first saves the present content under RejectedName.
func (e Edit) Restore(ctx context.Context) error {
	if err := save(ctx, e.clients, RejectedName(e.source.Name), e.source); err != nil {
		return err
	}
	restored, err := replaceFields(ctx, e.clients, e.source, field{"/data", e.working.Data}, field{"/binaryData", e.working.BinaryData})
	if err != nil {
		return err
	}
	// Return the entries to their previous managers. The server-side apply of the user's fix would otherwise conflict with Rollcall.
	_, err = replaceFields(ctx, e.clients, restored, field{"/metadata/managedFields", e.source.ManagedFields})
	return err
}

// WasRestored reports whether a rollback has undone the edit, and not a user.
func (e Edit) WasRestored(ctx context.Context) bool {
	if !e.IsUndone {
		return false
	}
	rejected, _ := get(ctx, e.clients, RejectedName(e.source.Name))
	return rejected != nil
}

// ReapplyCommand returns the command that gives a restored ConfigMap its rejected content again.
func ReapplyCommand(namespace, cluster, name string) remedy.Command {
	// The output is a JSON patch in YAML, in which an absent field becomes null.
	const patch = `- {"{"}op: add, path: /data, value: {.data} }{"\n"}- {"{"}op: add, path: /binaryData, value: {.binaryData} }`
	return remedy.Kubectl("get configmap %s -o jsonpath='%s'", RejectedName(name), patch).InNamespace(namespace).InCluster(cluster).
		PipedTo("kubectl -n " + namespace + " patch configmap " + name + " --type=json --patch-file /dev/stdin")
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
