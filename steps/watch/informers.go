package watch

import (
	"context"
	"reflect"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/metadata/metadatainformer"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// startInformers starts the informers for the ValidatorNetwork, the workloads and the pods, and waits until their
// caches have synced. Each relevant change then triggers a reconciliation.
func (w *watcher) startInformers(ctx context.Context) error {
	n, err := w.readInitialNetwork(ctx)
	if err != nil {
		return err
	}
	w.network.Store(n)
	workloads := &workload.NodeStates{}
	if !roster.LayoutOf(n).IsMultiCluster() { // do not list across several clusters, because one of them may be down
		if workloads, err = workload.New(w.session.Clients, n).List(ctx); err != nil {
			return err
		}
	}
	config := rest.CopyConfig(w.session.Config) // a watch must not have the request timeout
	config.Timeout = 0
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return fault.New(fault.Config, "create the Kubernetes client").Wrap(err)
	}
	dynamicClient, err := dynamic.NewForConfig(config)
	if err != nil {
		return fault.New(fault.Config, "create the Kubernetes client").Wrap(err)
	}
	namespace := w.session.Clients.Namespace
	filterByName := func(name string) func(*metav1.ListOptions) {
		return func(o *metav1.ListOptions) {
			o.FieldSelector = fields.OneTermEqualSelector("metadata.name", name).String()
		}
	}
	// If all chain nodes are in one StatefulSet, watch only that StatefulSet and its pods. Separate workloads share no
	// name or label, so for them watch the whole namespace; an unrelated event only costs one reconciliation.
	setFilter, podFilter := func(*metav1.ListOptions) {}, func(*metav1.ListOptions) {}
	if set := workloads.SharedStatefulSet; set != nil && len(workloads.Layout.AuxiliaryNodes()) == 0 {
		setFilter = filterByName(set.Name)
		podFilter = func(o *metav1.ListOptions) { o.LabelSelector = metav1.FormatLabelSelector(set.Spec.Selector) }
	}
	sets := informers.NewSharedInformerFactoryWithOptions(client, 0, informers.WithNamespace(namespace), informers.WithTweakListOptions(setFilter))
	pods := informers.NewSharedInformerFactoryWithOptions(client, 0, informers.WithNamespace(namespace), informers.WithTweakListOptions(podFilter))
	networks := dynamicinformer.NewFilteredDynamicSharedInformerFactory(dynamicClient, 0, namespace, filterByName(n.Name))

	handler := w.changeHandler()
	var synced []cache.InformerSynced
	for _, informer := range []cache.SharedIndexInformer{
		sets.Apps().V1().StatefulSets().Informer(), pods.Core().V1().Pods().Informer(), networks.ForResource(v1alpha1.NetworkResource).Informer(),
	} {
		registration, err := informer.AddEventHandler(handler)
		if err != nil {
			return err
		}
		synced = append(synced, registration.HasSynced)
	}
	if roster.LayoutOf(n).HasDeployments() { // nothing waits for this cache, because the permission is in the network's Role, which may be outdated
		if _, err := sets.Apps().V1().Deployments().Informer().AddEventHandler(handler); err != nil {
			return err
		}
	}
	sets.Start(ctx.Done())
	pods.Start(ctx.Done())
	networks.Start(ctx.Done())
	if cache.WaitForCacheSync(ctx.Done(), synced...) {
		w.ready.Store(true)
	}
	return w.startDrainInformers(ctx, config, client)
}

// changeHandler triggers a reconciliation after each relevant change of an object.
func (w *watcher) changeHandler() cache.ResourceEventHandler {
	return cache.ResourceEventHandlerFuncs{
		AddFunc: func(any) { w.onChange() },
		DeleteFunc: func(o any) {
			if pod, ok := o.(*corev1.Pod); ok {
				w.onPodStopped(pod)
			}
			w.onChange()
		},
		UpdateFunc: func(before, after any) {
			current, _ := after.(*corev1.Pod)
			if previous, _ := before.(*corev1.Pod); workload.IsReady(previous) && !workload.IsReady(current) {
				w.onPodStopped(current)
			}
			if !reflect.DeepEqual(relevantFields(before), relevantFields(after)) {
				w.onChange()
			}
		},
	}
}

// startDrainInformers starts the informers for the budgets, and for the metadata of the objects that a node may need. Without them the
// drain guard is only slower, so nothing waits for their caches.
func (w *watcher) startDrainInformers(ctx context.Context, config *rest.Config, client kubernetes.Interface) error {
	metadataClient, err := metadata.NewForConfig(config)
	if err != nil {
		return fault.New(fault.Config, "create the Kubernetes client").Wrap(err)
	}
	namespace := w.session.Clients.Namespace
	budgets := informers.NewSharedInformerFactoryWithOptions(client, 0, informers.WithNamespace(namespace))
	_, err = budgets.Policy().V1().PodDisruptionBudgets().Informer().AddEventHandler(cache.ResourceEventHandlerFuncs{
		UpdateFunc: func(_, after any) { w.onBudgetChanged(after) },
	})
	if err != nil {
		return err
	}
	needs := metadatainformer.NewFilteredSharedInformerFactory(metadataClient, 0, namespace, nil)
	var synced []cache.InformerSynced
	for _, kind := range []string{workload.KindConfigMap, workload.KindClaim, workload.KindService} {
		onChange := func(object any) {
			if name, err := cache.DeletionHandlingObjectToName(object); err == nil && w.memo.NoteChange(kind, name.Name) {
				w.onChange()
			}
		}
		registration, err := needs.ForResource(corev1.SchemeGroupVersion.WithResource(strings.ToLower(kind) + "s")).Informer().
			AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: onChange, DeleteFunc: onChange, UpdateFunc: func(_, after any) { onChange(after) }})
		if err != nil {
			return err
		}
		synced = append(synced, registration.HasSynced)
	}
	budgets.Start(ctx.Done())
	needs.Start(ctx.Done())
	w.watchesNeeds = func() bool { // the informers see only this cluster
		return !roster.LayoutOf(w.network.Load()).IsMultiCluster() && !slices.ContainsFunc(synced, func(hasSynced cache.InformerSynced) bool { return !hasSynced() })
	}
	return nil
}

// onChange counts a relevant change of an object, and triggers a reconciliation.
func (w *watcher) onChange() {
	w.metrics.events.Inc()
	w.requestReconcile()
}

// relevantFields returns the fields of an object whose change calls for a reconciliation, because the network may have
// left its desired state, or an operation may have ended.
func relevantFields(object any) any {
	switch object := object.(type) {
	case *appsv1.StatefulSet:
		return []any{workload.Replicas(object), object.Status.UpdateRevision}
	case *appsv1.Deployment:
		return []any{object.Status.ObservedGeneration, object.Status.UpdatedReplicas}
	case *corev1.Pod:
		return []any{object.UID, object.DeletionTimestamp != nil, workload.IsReady(object), workload.StartupProblem(object)}
	case *unstructured.Unstructured:
		holder, _, _ := unstructured.NestedString(object.Object, "status", "lockHolder")
		roster, _, _ := unstructured.NestedSlice(object.Object, "status", "roster")
		return []any{object.GetGeneration(), holder, len(roster)}
	}
	return object
}
