package restartcheck

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file reads and caches the Kubernetes objects that the checks before a pod restart need: revisions of the pod
// template, and the ConfigMaps, Secrets and other objects that a pod references.

// objectTTL is how long a referenced object is cached. A short time is enough, because an operation checks its nodes
// one after another, and their pods mostly reference the same objects.
const objectTTL = 2 * time.Second

// maxCached limits the size of each cache, for long-running processes and networks with many StatefulSets.
const maxCached = 64

// maxSettingsSize is the size above which an entry of a ConfigMap is taken for a genesis, and is not searched for settings.
const maxSettingsSize = 256 << 10

// Cache holds what the checks of one process have read. The zero value is ready to use.
type Cache struct {
	mutex     sync.Mutex
	revisions map[string]*corev1.Pod // by cluster and revision name; never expires, because a revision does not change
	objects   map[string]objectInfo  // by cluster, kind and name; expires after objectTTL
}

// objectInfo is what is known about an object that a pod references. For a ConfigMap or a Secret, only the names of
// the data keys are kept, and not their values.
type objectInfo struct {
	readAt             time.Time
	missing, forbidden bool
	keys               []string
	// generatedFor is set if the command add-candidate, which prepares a new validator, has generated this Secret. It
	// is the name of that validator.
	generatedFor string
	// mayRelocateData is true for a ConfigMap with a script or a setting that may keep data outside the data directory.
	mayRelocateData bool
	// namesDoubleSignSetting is true for a ConfigMap that has the text double_sign_check_height.
	namesDoubleSignSetting bool
}

// load reads from one of the cache's maps while holding the mutex.
func load[V any](c *Cache, from *map[string]V, key string) (V, bool) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	value, found := (*from)[key]
	return value, found
}

// store writes to one of the cache's maps while holding the mutex. A full map is emptied first.
func store[V any](c *Cache, into *map[string]V, key string, value V) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if *into == nil || len(*into) >= maxCached {
		*into = map[string]V{}
	}
	(*into)[key] = value
}

// PodFromRevision returns the pod that a node's workload creates from a revision. An empty revision means the current
// pod template. The caller must not modify the result.
func (c Checker) PodFromRevision(ctx context.Context, ordinal int, revision string) (*corev1.Pod, error) {
	cluster := c.NodeStates.ByOrdinal[ordinal].Cluster
	revision = cmp.Or(revision, c.NodeStates.ByOrdinal[ordinal].TemplateRevision)
	if pod, found := load(c.Cache, &c.Cache.revisions, cluster+"/"+revision); found {
		return pod, nil
	}
	template, err := workload.RevisionTemplate(ctx, c.Clients.ForCluster(cluster), revision)
	if err != nil {
		return nil, err
	}
	pod := &corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}
	if workload.IsImmutableRevision(revision) {
		store(c.Cache, &c.Cache.revisions, cluster+"/"+revision, pod)
	}
	return pod, nil
}

func (c Checker) referencedObject(ctx context.Context, ordinal int, ref workload.Reference) (objectInfo, error) {
	cluster := c.NodeStates.ByOrdinal[ordinal].Cluster
	key := cluster + "/" + ref.String()
	if info, found := load(c.Cache, &c.Cache.objects, key); found && time.Since(info.readAt) < objectTTL {
		return info, nil
	}
	info, err := readObject(ctx, c.Clients.ForCluster(cluster), ref)
	info.readAt, info.missing, info.forbidden = time.Now(), apierrors.IsNotFound(err), apierrors.IsForbidden(err)
	if err != nil && !info.missing && !info.forbidden {
		return info, kube.WrapAPIError(err, "get", strings.ToLower(ref.Kind)+"s", c.Clients.Namespace, ref.Name)
	}
	store(c.Cache, &c.Cache.objects, key, info)
	return info, nil
}

func readObject(ctx context.Context, clients *kube.Clients, ref workload.Reference) (_ objectInfo, err error) {
	switch api, options := clients.Kube.CoreV1(), (metav1.GetOptions{}); ref.Kind {
	case workload.KindConfigMap:
		configMap, err := api.ConfigMaps(clients.Namespace).Get(ctx, ref.Name, options)
		if err != nil {
			return objectInfo{}, err
		}
		info := objectInfo{keys: slices.AppendSeq(slices.Collect(maps.Keys(configMap.Data)), maps.Keys(configMap.BinaryData))}
		for name, text := range configMap.Data {
			if len(text) <= maxSettingsSize {
				entry := name + "\n" + text // a file, or a variable whose name is the setting
				info.mayRelocateData = info.mayRelocateData || dataRelocationPattern.MatchString(defaultLocationPattern.ReplaceAllString(entry, ""))
				info.namesDoubleSignSetting = info.namesDoubleSignSetting || doubleSignSettingName.MatchString(entry)
			}
		}
		return info, nil
	case workload.KindSecret:
		secret, err := api.Secrets(clients.Namespace).Get(ctx, ref.Name, options)
		if err != nil {
			return objectInfo{}, err
		}
		return objectInfo{keys: slices.Collect(maps.Keys(secret.Data)), generatedFor: secret.Annotations[roster.CandidateAnnotation]}, nil
	case workload.KindClaim:
		_, err = api.PersistentVolumeClaims(clients.Namespace).Get(ctx, ref.Name, options)
	case workload.KindServiceAccount:
		_, err = api.ServiceAccounts(clients.Namespace).Get(ctx, ref.Name, options)
	}
	return objectInfo{}, err
}
