package watch

import (
	"context"
	"reflect"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// startInformers starts the informers and waits until their caches have synced.
func (w *watcher) startInformers(ctx context.Context) error {
	n, err := w.firstRead(ctx)
	if err != nil {
		return err
	}
	w.network.Store(n)
	units := &workload.Units{}
	if !roster.OrderOf(n).Spread() { // otherwise the workloads may be in a cluster that is down
		if units, err = workload.New(w.s.Clients, n).List(ctx); err != nil {
			return err
		}
	}
	config := rest.CopyConfig(w.s.Config) // a watch must not have the request timeout
	config.Timeout = 0
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return fault.New(fault.Config, "create the Kubernetes client").Wrap(err)
	}
	objects, err := dynamic.NewForConfig(config)
	if err != nil {
		return fault.New(fault.Config, "create the Kubernetes client").Wrap(err)
	}
	ns := w.s.Clients.Namespace
	only := func(name string) func(*metav1.ListOptions) {
		return func(o *metav1.ListOptions) {
			o.FieldSelector = fields.OneTermEqualSelector("metadata.name", name).String()
		}
	}
	// Separate workloads share no name or label to filter by, so the whole namespace is watched. An extra event only
	// costs one reconciliation. A Deployment needs no informer, because each change of its template or its replicas
	// changes a pod.
	setFilter, podFilter := func(*metav1.ListOptions) {}, func(*metav1.ListOptions) {}
	if set := units.Set; set != nil && len(units.Order.Further()) == 0 {
		setFilter = only(set.Name)
		podFilter = func(o *metav1.ListOptions) { o.LabelSelector = metav1.FormatLabelSelector(set.Spec.Selector) }
	}
	sets := informers.NewSharedInformerFactoryWithOptions(client, 0, informers.WithNamespace(ns), informers.WithTweakListOptions(setFilter))
	pods := informers.NewSharedInformerFactoryWithOptions(client, 0, informers.WithNamespace(ns), informers.WithTweakListOptions(podFilter))
	nets := dynamicinformer.NewFilteredDynamicSharedInformerFactory(objects, 0, ns, only(n.Name))

	var synced []cache.InformerSynced
	for _, i := range []cache.SharedIndexInformer{
		sets.Apps().V1().StatefulSets().Informer(), pods.Core().V1().Pods().Informer(), nets.ForResource(v1alpha1.NetworkResource).Informer(),
	} {
		h, err := i.AddEventHandler(cache.ResourceEventHandlerFuncs{
			AddFunc: func(any) { w.event() },
			DeleteFunc: func(o any) {
				if p, ok := o.(*corev1.Pod); ok {
					w.podStopped(p)
				}
				w.event()
			},
			UpdateFunc: func(before, after any) {
				current, _ := after.(*corev1.Pod)
				if was, _ := before.(*corev1.Pod); workload.Ready(was) && !workload.Ready(current) {
					w.podStopped(current)
				}
				if !reflect.DeepEqual(relevantFields(before), relevantFields(after)) {
					w.event()
				}
			},
		})
		if err != nil {
			return err
		}
		synced = append(synced, h.HasSynced)
	}
	sets.Start(ctx.Done())
	pods.Start(ctx.Done())
	nets.Start(ctx.Done())
	if cache.WaitForCacheSync(ctx.Done(), synced...) {
		w.ready.Store(true)
	}
	return nil
}

func (w *watcher) event() {
	w.metrics.events.Inc()
	w.requestReconcile()
}

// relevantFields returns the fields of an object whose change can indicate drift, or the end of a run.
func relevantFields(o any) any {
	switch o := o.(type) {
	case *appsv1.StatefulSet:
		return []any{workload.Replicas(o), o.Status.UpdateRevision}
	case *corev1.Pod:
		return []any{o.UID, o.DeletionTimestamp != nil, workload.Ready(o), workload.Trouble(o)}
	case *unstructured.Unstructured:
		holder, _, _ := unstructured.NestedString(o.Object, "status", "lockHolder")
		roster, _, _ := unstructured.NestedSlice(o.Object, "status", "roster")
		return []any{o.GetGeneration(), holder, len(roster)}
	}
	return o
}
