//go:build e2e

package e2e

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// visibleInAPI is the time that may pass between a check of Rollcall and its effect.
const visibleInAPI = 2 * time.Second

// observer watches the API server, because a poll would miss changes that follow each other closely.
type observer struct {
	mu sync.Mutex
	// writes counts what an effect changes: the network, its lock, StatefulSets and pods.
	writes int
	// downSince has the pods that are not ready, terminating or gone, by name.
	downSince map[string]time.Time
	stops     []observedStop
}

// observedStop is the deletion of a validator's pod that was ready.
type observedStop struct {
	pod *corev1.Pod
	// down are the other pods that were known to be down.
	down []string
}

func startObserver(t *testing.T, n *network) *observer {
	t.Helper()
	o := &observer{downSince: map[string]time.Time{}}
	run := func(source cache.ListerWatcher, object runtime.Object, handler cache.ResourceEventHandlerFuncs) {
		_, informer := cache.NewInformerWithOptions(cache.InformerOptions{ListerWatcher: source, ObjectType: object, Handler: handler})
		go informer.RunWithContext(t.Context())
		require.True(t, cache.WaitForCacheSync(t.Context().Done(), informer.HasSynced))
	}
	run(cache.NewFilteredListWatchFromClient(n.kube.CoreV1().RESTClient(), "pods", n.namespace, func(opts *metav1.ListOptions) { opts.LabelSelector = validatorSelector }),
		&corev1.Pod{}, cache.ResourceEventHandlerFuncs{
			AddFunc:    func(pod any) { o.podChanged(nil, pod.(*corev1.Pod)) },
			UpdateFunc: func(old, pod any) { o.podChanged(old.(*corev1.Pod), pod.(*corev1.Pod)) },
		})
	run(cache.NewListWatchFromClient(n.kube.AppsV1().RESTClient(), "statefulsets", n.namespace, fields.Everything()),
		&appsv1.StatefulSet{}, cache.ResourceEventHandlerFuncs{UpdateFunc: func(old, set any) {
			if old.(*appsv1.StatefulSet).Generation != set.(*appsv1.StatefulSet).Generation {
				o.count()
			}
		}})
	for _, resource := range []schema.GroupVersionResource{v1alpha1.NetworkResource, v1alpha1.LockResource} {
		client := n.dynamic.Resource(resource).Namespace(n.namespace)
		run(&cache.ListWatch{
			ListWithContextFunc: func(ctx context.Context, opts metav1.ListOptions) (runtime.Object, error) {
				return client.List(ctx, opts)
			},
			WatchFuncWithContext: func(ctx context.Context, opts metav1.ListOptions) (watch.Interface, error) {
				return client.Watch(ctx, opts)
			},
		}, &unstructured.Unstructured{}, cache.ResourceEventHandlerFuncs{UpdateFunc: func(_, _ any) { o.count() }})
	}
	return o
}

func (o *observer) count() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.writes++
}

// effects returns an estimate of the effects so far. It includes renewals of the lock and the
// user's own edits, and no transactions.
func (o *observer) effects() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.writes
}

func (o *observer) podChanged(old, pod *corev1.Pod) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if old != nil && old.DeletionTimestamp == nil && pod.DeletionTimestamp != nil {
		o.writes++
		if isReady(old) {
			s := observedStop{pod: old}
			for name, since := range o.downSince {
				if time.Since(since) > visibleInAPI {
					s.down = append(s.down, name)
				}
			}
			o.stops = append(o.stops, s)
		}
	}
	if _, down := o.downSince[pod.Name]; isReady(pod) {
		delete(o.downSince, pod.Name)
	} else if !down {
		o.downSince[pod.Name] = time.Now()
	}
}

// takeStops returns the stops since the last call.
func (o *observer) takeStops() (stops []observedStop) {
	o.mu.Lock()
	defer o.mu.Unlock()
	stops, o.stops = o.stops, nil
	return stops
}
