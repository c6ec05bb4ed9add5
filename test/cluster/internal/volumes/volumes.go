// Package volumes provisions volumes that are bound to a node, as local disks are. Kubernetes' own
// hostpath provisioner sets no node affinity. It still deletes these volumes with their claims.
//
// All nodes see one directory of volumes: only the affinity keeps a pod with its data.
package volumes

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/rollcall-dev/rollcall/test/cluster/internal/api"
)

// Provisioner is the name by which a StorageClass selects this package.
const Provisioner = "rollcall.internal/node-local"

// Annotations of a claim, set by the controller manager and the scheduler.
const (
	provisionerAnnotation = "volume.kubernetes.io/storage-provisioner"
	nodeAnnotation        = "volume.kubernetes.io/selected-node"
)

type claim struct {
	Metadata struct {
		Name, Namespace, UID string
		Annotations          map[string]string
	}
	Spec struct {
		AccessModes                  []string
		StorageClassName, VolumeName string
		Resources                    struct{ Requests map[string]string }
	}
}

// Provision creates a volume in dir for each claim that the scheduler has assigned to a node,
// until ctx ends.
func Provision(ctx context.Context, client *api.Client, dir string, log *slog.Logger) {
	for {
		// A new watch starts with all claims, so it also retries the claim that has failed.
		err := client.Watch(ctx, "/api/v1/persistentvolumeclaims", func(raw json.RawMessage) error {
			var c claim
			if err := json.Unmarshal(raw, &c); err != nil {
				return fmt.Errorf("parse claim: %w", err)
			}
			return provision(ctx, client, dir, c)
		})
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Second):
			log.Info("watching claims again", "cause", err)
		}
	}
}

func provision(ctx context.Context, client *api.Client, dir string, c claim) error {
	node := c.Metadata.Annotations[nodeAnnotation]
	if c.Spec.VolumeName != "" || node == "" || c.Metadata.Annotations[provisionerAnnotation] != Provisioner {
		return nil
	}
	name := "pvc-" + c.Metadata.UID
	path := filepath.Join(dir, name)
	if err := os.MkdirAll(path, 0o755); err != nil {
		return fmt.Errorf("create volume: %w", err)
	}
	type object = map[string]any
	return client.Create(ctx, "/api/v1/persistentvolumes", object{
		"apiVersion": "v1", "kind": "PersistentVolume", "metadata": object{"name": name},
		"spec": object{
			"accessModes": c.Spec.AccessModes, "capacity": c.Spec.Resources.Requests, "storageClassName": c.Spec.StorageClassName,
			"claimRef": object{
				"apiVersion": "v1", "kind": "PersistentVolumeClaim",
				"namespace": c.Metadata.Namespace, "name": c.Metadata.Name, "uid": c.Metadata.UID,
			},
			"persistentVolumeReclaimPolicy": "Delete",
			"hostPath":                      object{"path": path},
			"nodeAffinity": object{"required": object{"nodeSelectorTerms": []object{{"matchExpressions": []object{
				{"key": "kubernetes.io/hostname", "operator": "In", "values": []string{node}},
			}}}}},
		},
	})
}
