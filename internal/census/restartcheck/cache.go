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

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// objectTTL is how long a referenced object is cached. The nodes of one operation share most of their objects.
const objectTTL = 2 * time.Second

// maxCached limits the size of each cache, for long-running processes and networks with many StatefulSets.
const maxCached = 64

// Cache holds what the checks of one process have read and learned. The zero value is ready to use.
type Cache struct {
	mutex     sync.Mutex
	revisions map[string]*corev1.Pod // a revision never changes
	objects   map[string]object
	// storage has the entries of status.storage that the API server has pruned, because the installed CRD is
	// older.
	storage map[string]v1alpha1.StorageStatus
}

// object is what is known about a referenced object. The values of its entries are not kept.
type object struct {
	read               time.Time
	missing, forbidden bool
	keys               []string
	// candidate is the validator for which the command add-candidate has generated this Secret.
	candidate string
}

func load[V any](c *Cache, from *map[string]V, key string) (V, bool) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	value, found := (*from)[key]
	return value, found
}

func store[V any](c *Cache, into *map[string]V, key string, value V) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if *into == nil || len(*into) >= maxCached {
		*into = map[string]V{}
	}
	(*into)[key] = value
}

// Remember keeps an entry of status.storage in memory, for use when the installed CRD cannot store it.
func (c *Cache) Remember(record v1alpha1.StorageStatus) { store(c, &c.storage, record.Layout, record) }

// Template returns the pod that a node's workload creates from a revision. The caller must not modify it.
func (c Checker) Template(ctx context.Context, ordinal int, revision string) (*corev1.Pod, error) {
	cluster := c.Units.Each[ordinal].Cluster
	revision = cmp.Or(revision, c.Units.Each[ordinal].Template)
	if pod, found := load(c.Cache, &c.Cache.revisions, cluster+"/"+revision); found {
		return pod, nil
	}
	t, err := workload.RevisionTemplate(ctx, c.Clients.In(cluster), revision)
	if err != nil {
		return nil, err
	}
	pod := &corev1.Pod{ObjectMeta: t.ObjectMeta, Spec: t.Spec}
	if workload.FixedRevision(revision) {
		store(c.Cache, &c.Cache.revisions, cluster+"/"+revision, pod)
	}
	return pod, nil
}

func (s *subject) object(ctx context.Context, r workload.Reference) (object, error) {
	key := s.unit.Cluster + "/" + r.String()
	if o, found := load(s.Cache, &s.Cache.objects, key); found && time.Since(o.read) < objectTTL {
		return o, nil
	}
	o, err := readObject(ctx, s.Clients.In(s.unit.Cluster), r)
	o.read, o.missing, o.forbidden = time.Now(), apierrors.IsNotFound(err), apierrors.IsForbidden(err)
	if err != nil && !o.missing && !o.forbidden {
		return o, kube.Explain(err, "get", strings.ToLower(r.Kind)+"s", s.Clients.Namespace, r.Name)
	}
	store(s.Cache, &s.Cache.objects, key, o)
	return o, nil
}

func readObject(ctx context.Context, c *kube.Clients, r workload.Reference) (_ object, err error) {
	switch api, options := c.Kube.CoreV1(), (metav1.GetOptions{}); r.Kind {
	case workload.KindConfigMap:
		m, err := api.ConfigMaps(c.Namespace).Get(ctx, r.Name, options)
		if err != nil {
			return object{}, err
		}
		return object{keys: slices.AppendSeq(slices.Collect(maps.Keys(m.Data)), maps.Keys(m.BinaryData))}, nil
	case workload.KindSecret:
		s, err := api.Secrets(c.Namespace).Get(ctx, r.Name, options)
		if err != nil {
			return object{}, err
		}
		return object{keys: slices.Collect(maps.Keys(s.Data)), candidate: s.Annotations[roster.CandidateAnnotation]}, nil
	case workload.KindClaim:
		_, err = api.PersistentVolumeClaims(c.Namespace).Get(ctx, r.Name, options)
	case workload.KindServiceAccount:
		_, err = api.ServiceAccounts(c.Namespace).Get(ctx, r.Name, options)
	}
	return object{}, err
}
