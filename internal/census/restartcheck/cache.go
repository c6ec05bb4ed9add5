package restartcheck

import (
	"cmp"
	"context"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/configmaps"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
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
	admitted  map[string]time.Time   // by cluster and revision name: when the API server last accepted a pod of that revision
}

// objectInfo is what is known about an object that a pod references. Of a Secret, only the names of the data keys are kept.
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
	// The entries of a ConfigMap other than a genesis, the hosts of the peers in them, and the digest of its content.
	texts         map[string]string
	peerHosts     []string
	digest        string
	hasController bool
	// isTerminating is true for a claim that is being deleted, and volume is its PersistentVolume.
	isTerminating bool
	volume        string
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
	if info, found := load(c.Cache, &c.Cache.objects, c.NodeStates.ByOrdinal[ordinal].Cluster+"/"+ref.String()); found && time.Since(info.readAt) < objectTTL {
		return info, nil
	}
	return c.readReferencedObject(ctx, ordinal, ref)
}

func (c Checker) readReferencedObject(ctx context.Context, ordinal int, ref workload.Reference) (objectInfo, error) {
	cluster := c.NodeStates.ByOrdinal[ordinal].Cluster
	info, err := readObject(ctx, c.Clients.ForCluster(cluster), ref)
	info.readAt, info.missing, info.forbidden = time.Now(), apierrors.IsNotFound(err), apierrors.IsForbidden(err)
	if err != nil && !info.missing && !info.forbidden {
		return info, kube.WrapAPIError(err, "get", strings.ToLower(ref.Kind)+"s", c.Clients.Namespace, ref.Name)
	}
	store(c.Cache, &c.Cache.objects, cluster+"/"+ref.String(), info)
	return info, nil
}

func readObject(ctx context.Context, clients *kube.Clients, ref workload.Reference) (_ objectInfo, err error) {
	switch api, options := clients.Kube.CoreV1(), (metav1.GetOptions{}); ref.Kind {
	case workload.KindConfigMap:
		configMap, err := api.ConfigMaps(clients.Namespace).Get(ctx, ref.Name, options)
		if err != nil {
			return objectInfo{}, err
		}
		return describeConfigMap(configMap), nil
	case workload.KindSecret:
		secret, err := api.Secrets(clients.Namespace).Get(ctx, ref.Name, options)
		if err != nil {
			return objectInfo{}, err
		}
		return objectInfo{keys: slices.Collect(maps.Keys(secret.Data)), generatedFor: secret.Annotations[roster.CandidateAnnotation]}, nil
	case workload.KindClaim:
		claim, err := api.PersistentVolumeClaims(clients.Namespace).Get(ctx, ref.Name, options)
		if err != nil {
			return objectInfo{}, err
		}
		return objectInfo{isTerminating: claim.DeletionTimestamp != nil, volume: claim.Spec.VolumeName}, nil
	case workload.KindService:
		_, err = api.Services(clients.Namespace).Get(ctx, ref.Name, options)
	case workload.KindServiceAccount:
		_, err = api.ServiceAccounts(clients.Namespace).Get(ctx, ref.Name, options)
	}
	return objectInfo{}, err
}

func describeConfigMap(configMap *corev1.ConfigMap) objectInfo {
	info := objectInfo{
		keys:  slices.AppendSeq(slices.Collect(maps.Keys(configMap.Data)), maps.Keys(configMap.BinaryData)),
		texts: map[string]string{}, digest: configmaps.Digest(configMap), hasController: metav1.GetControllerOfNoCopy(configMap) != nil,
	}
	for _, name := range slices.Sorted(maps.Keys(configMap.Data)) {
		text := configMap.Data[name]
		if len(text) > maxSettingsSize {
			continue
		}
		entry := name + "\n" + text // a file, or a variable whose name is the setting
		info.mayRelocateData = info.mayRelocateData || dataRelocationPattern.MatchString(defaultLocationPattern.ReplaceAllString(entry, ""))
		info.namesDoubleSignSetting = info.namesDoubleSignSetting || doubleSignSettingName.MatchString(entry)
		if !strings.Contains(name, "genesis") || path.Ext(name) != ".json" { // the memos of a genesis look like peers
			info.texts[name], info.peerHosts = text, append(info.peerHosts, hazard.PeerHosts(text)...)
		}
	}
	return info
}

// Forget makes the next check read the referenced objects again.
func (c *Cache) Forget() {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	clear(c.objects)
	clear(c.admitted)
}
