package cluster

import (
	"context"
	"maps"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	appsclient "k8s.io/client-go/kubernetes/typed/apps/v1"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	eventsclient "k8s.io/client-go/kubernetes/typed/events/v1"
	policyclient "k8s.io/client-go/kubernetes/typed/policy/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/flowcontrol"

	"github.com/rollcall-dev/rollcall/internal/kube"
)

// Write describes a request that may change an object.
type Write struct {
	Verb     string
	Resource Resource
	Name     string
	Patch    []byte
	// Object is the new state in an update.
	Object Object
	// Effect is false for dry runs, events and renewals of the lock.
	Effect bool
}

// Caller is the process that sends requests. It decides whether and when a request is served.
type Caller interface {
	Read(ctx context.Context, serve func() error) error
	Write(ctx context.Context, w Write, serve func() error) error
	// Deliver returns when the answer to a read has arrived.
	Deliver(ctx context.Context, r Resource) error
	// Connected reports whether the caller's watches receive changes. It is called in events.
	Connected() bool
}

// connection connects one caller to the cluster.
type connection struct {
	cluster *Cluster
	caller  Caller
}

// Connect returns client-go's clients for the cluster, and their configuration. The most frequent
// requests skip HTTP and encoding, which would take most of the simulator's time.
func (c *Cluster) Connect(caller Caller) (*kube.Clients, *rest.Config, error) {
	conn := &connection{c, caller}
	// client-go's rate limiter would delay concurrent requests in the order of their arrival, which the Go scheduler decides.
	config := &rest.Config{Host: "http://cluster.invalid", Transport: conn, RateLimiter: flowcontrol.NewFakeAlwaysRateLimiter()}
	clients, err := kube.New(config, Namespace)
	if err != nil {
		return nil, nil, err
	}
	clients.Kube, clients.Dynamic = clientset{clients.Kube, conn}, dynamicClient{clients.Dynamic, conn}
	return clients, config, nil
}

func (c *connection) write(ctx context.Context, w Write, do func() (Object, error)) (o Object, err error) {
	err = c.caller.Write(ctx, w, func() (err error) {
		o, err = do()
		return err
	})
	return o, err
}

func (c *connection) create(ctx context.Context, r Resource, o Object, opts Options) (Object, error) {
	w := Write{Verb: "create", Resource: r, Name: o.GetName(), Effect: !opts.DryRun && r != Events}
	return c.write(ctx, w, func() (Object, error) { return c.cluster.Create(r, o, opts) }) //nolint:contextcheck // the model does not wait, so it needs no context
}

func (c *connection) patch(ctx context.Context, r Resource, name string, kind types.PatchType, patch []byte, opts Options) (Object, error) {
	w := Write{Verb: "patch", Resource: r, Name: name, Patch: patch, Effect: !opts.DryRun}
	return c.write(ctx, w, func() (Object, error) { return c.cluster.Patch(r, name, kind, patch, opts) }) //nolint:contextcheck // the model does not wait, so it needs no context
}

// copied returns a copy of the result of a request for its caller.
func copied[T Object](o Object, err error) (typed T, _ error) {
	if err == nil {
		typed, _ = o.DeepCopyObject().(T)
	}
	return typed, err
}

func (c *connection) get(ctx context.Context, r Resource, name string) (o Object, err error) {
	err = c.caller.Read(ctx, func() (err error) {
		o, err = c.cluster.get(r, name)
		return err
	})
	if err == nil {
		err = c.caller.Deliver(ctx, r)
	}
	return o, err
}

// items returns shallow copies of the selected objects. Like the user of an informer's cache, the
// caller may replace their fields, and must not modify what the fields refer to.
func items[T any](ctx context.Context, c *connection, r Resource, opts metav1.ListOptions) (list []T, err error) {
	s, err := selecting(r, opts)
	if err != nil {
		return nil, err
	}
	err = c.caller.Read(ctx, func() error {
		objects := c.cluster.list(s)
		list = make([]T, len(objects))
		for i, o := range objects {
			if typed, ok := any(o).(*T); ok {
				list[i] = *typed
			}
		}
		return nil
	})
	if err == nil {
		err = c.caller.Deliver(ctx, r)
	}
	return list, err
}

type (
	clientset struct {
		kubernetes.Interface
		c *connection
	}
	coreGroup struct {
		coreclient.CoreV1Interface
		c *connection
	}
	appsGroup struct {
		appsclient.AppsV1Interface
		c *connection
	}
	podClient struct {
		coreclient.PodInterface
		c *connection
	}
	policyGroup struct {
		policyclient.PolicyV1Interface
		c *connection
	}
	budgetClient struct {
		policyclient.PodDisruptionBudgetInterface
		c *connection
	}
	eventsGroup struct {
		eventsclient.EventsV1Interface
		c *connection
	}
	eventClient struct {
		eventsclient.EventInterface
		c *connection
	}
	secretClient struct {
		coreclient.SecretInterface
		c *connection
	}
	setClient struct {
		appsclient.StatefulSetInterface
		c *connection
	}
	deploymentClient struct {
		appsclient.DeploymentInterface
		c *connection
	}
	dynamicClient struct {
		dynamic.Interface
		c *connection
	}
	resourceClient struct {
		dynamic.NamespaceableResourceInterface
		c        *connection
		resource Resource
	}
	objectClient struct {
		dynamic.ResourceInterface
		c        *connection
		resource Resource
	}
)

// CoreV1 implements kubernetes.Interface.
func (k clientset) CoreV1() coreclient.CoreV1Interface { return coreGroup{k.Interface.CoreV1(), k.c} }

// AppsV1 implements kubernetes.Interface.
func (k clientset) AppsV1() appsclient.AppsV1Interface { return appsGroup{k.Interface.AppsV1(), k.c} }

// PolicyV1 implements kubernetes.Interface.
func (k clientset) PolicyV1() policyclient.PolicyV1Interface {
	return policyGroup{k.Interface.PolicyV1(), k.c}
}

// EventsV1 implements kubernetes.Interface.
func (k clientset) EventsV1() eventsclient.EventsV1Interface {
	return eventsGroup{k.Interface.EventsV1(), k.c}
}

// PodDisruptionBudgets implements PolicyV1Interface.
func (g policyGroup) PodDisruptionBudgets(namespace string) policyclient.PodDisruptionBudgetInterface {
	return budgetClient{g.PolicyV1Interface.PodDisruptionBudgets(namespace), g.c}
}

// Events implements EventsV1Interface.
func (g eventsGroup) Events(namespace string) eventsclient.EventInterface {
	return eventClient{g.EventsV1Interface.Events(namespace), g.c}
}

// Get implements PodDisruptionBudgetInterface.
func (b budgetClient) Get(ctx context.Context, name string, _ metav1.GetOptions) (*policyv1.PodDisruptionBudget, error) {
	return copied[*policyv1.PodDisruptionBudget](b.c.get(ctx, Budgets, name))
}

// List implements PodDisruptionBudgetInterface.
func (b budgetClient) List(ctx context.Context, opts metav1.ListOptions) (*policyv1.PodDisruptionBudgetList, error) {
	list, err := items[policyv1.PodDisruptionBudget](ctx, b.c, Budgets, opts)
	return &policyv1.PodDisruptionBudgetList{Items: list}, err
}

// Create implements EventInterface.
func (e eventClient) Create(ctx context.Context, event *eventsv1.Event, _ metav1.CreateOptions) (*eventsv1.Event, error) {
	return copied[*eventsv1.Event](e.c.create(ctx, Events, event, Options{}))
}

// Pods implements CoreV1Interface.
func (g coreGroup) Pods(namespace string) coreclient.PodInterface {
	return podClient{g.CoreV1Interface.Pods(namespace), g.c}
}

// Secrets implements CoreV1Interface.
func (g coreGroup) Secrets(namespace string) coreclient.SecretInterface {
	return secretClient{g.CoreV1Interface.Secrets(namespace), g.c}
}

// StatefulSets implements AppsV1Interface.
func (g appsGroup) StatefulSets(namespace string) appsclient.StatefulSetInterface {
	return setClient{g.AppsV1Interface.StatefulSets(namespace), g.c}
}

// Get implements PodInterface.
func (p podClient) Get(ctx context.Context, name string, _ metav1.GetOptions) (*corev1.Pod, error) {
	return copied[*corev1.Pod](p.c.get(ctx, Pods, name))
}

// List implements PodInterface.
func (p podClient) List(ctx context.Context, opts metav1.ListOptions) (*corev1.PodList, error) {
	if list, ofJob, err := p.c.jobPods(ctx, opts.LabelSelector); ofJob {
		return list, err
	}
	list, err := items[corev1.Pod](ctx, p.c, Pods, opts)
	return &corev1.PodList{Items: list}, err
}

// Get implements SecretInterface.
func (s secretClient) Get(ctx context.Context, name string, _ metav1.GetOptions) (*corev1.Secret, error) {
	return copied[*corev1.Secret](s.c.get(ctx, Secrets, name))
}

// Get implements StatefulSetInterface.
func (s setClient) Get(ctx context.Context, name string, _ metav1.GetOptions) (*appsv1.StatefulSet, error) {
	return copied[*appsv1.StatefulSet](s.c.get(ctx, StatefulSets, name))
}

// List implements StatefulSetInterface.
func (s setClient) List(ctx context.Context, opts metav1.ListOptions) (*appsv1.StatefulSetList, error) {
	list, err := items[appsv1.StatefulSet](ctx, s.c, StatefulSets, opts)
	return &appsv1.StatefulSetList{Items: list}, err
}

// Deployments implements AppsV1Interface.
func (g appsGroup) Deployments(namespace string) appsclient.DeploymentInterface {
	return deploymentClient{g.AppsV1Interface.Deployments(namespace), g.c}
}

// List implements DeploymentInterface.
func (d deploymentClient) List(ctx context.Context, opts metav1.ListOptions) (*appsv1.DeploymentList, error) {
	list, err := items[appsv1.Deployment](ctx, d.c, Deployments, opts)
	return &appsv1.DeploymentList{Items: list}, err
}

// Resource implements dynamic.Interface.
func (d dynamicClient) Resource(r schema.GroupVersionResource) dynamic.NamespaceableResourceInterface {
	return resourceClient{d.Interface.Resource(r), d.c, Resource(r.Resource)}
}

// Namespace implements dynamic.NamespaceableResourceInterface.
func (r resourceClient) Namespace(namespace string) dynamic.ResourceInterface {
	return objectClient{r.NamespaceableResourceInterface.Namespace(namespace), r.c, r.resource}
}

// Get implements dynamic.ResourceInterface. As with items, the caller must not modify what the fields refer to.
func (o objectClient) Get(ctx context.Context, name string, _ metav1.GetOptions, _ ...string) (*unstructured.Unstructured, error) {
	return shared(o.c.get(ctx, o.resource, name))
}

// shared returns a shallow copy of a custom resource.
func shared(o Object, err error) (*unstructured.Unstructured, error) {
	if u, ok := o.(*unstructured.Unstructured); ok && err == nil {
		return &unstructured.Unstructured{Object: maps.Clone(u.Object)}, nil
	}
	return nil, err
}

// Create implements dynamic.ResourceInterface.
func (o objectClient) Create(ctx context.Context, u *unstructured.Unstructured, opts metav1.CreateOptions, _ ...string) (*unstructured.Unstructured, error) {
	return copied[*unstructured.Unstructured](o.c.create(ctx, o.resource, u.DeepCopy(), Options{Manager: opts.FieldManager, DryRun: len(opts.DryRun) > 0}))
}

// Update implements dynamic.ResourceInterface.
func (o objectClient) Update(ctx context.Context, u *unstructured.Unstructured, opts metav1.UpdateOptions, _ ...string) (*unstructured.Unstructured, error) {
	renewals, _, _ := unstructured.NestedInt64(u.Object, "spec", "renewals")
	holder, _, _ := unstructured.NestedFieldNoCopy(u.Object, "spec", "holder")
	w := Write{Verb: "update", Resource: o.resource, Name: u.GetName(), Object: u, Effect: renewals == 0 || holder == nil}
	return shared(o.c.write(ctx, w, func() (Object, error) { //nolint:contextcheck // the model does not wait, so it needs no context
		return o.c.cluster.Update(o.resource, u.DeepCopy(), Options{Manager: opts.FieldManager})
	}))
}

// Patch implements dynamic.ResourceInterface.
func (o objectClient) Patch(ctx context.Context, name string, kind types.PatchType, patch []byte, opts metav1.PatchOptions, subresources ...string) (*unstructured.Unstructured, error) {
	options := Options{Manager: opts.FieldManager, DryRun: len(opts.DryRun) > 0, Strict: opts.FieldValidation == metav1.FieldValidationStrict}
	if len(subresources) > 0 {
		options.Subresource = subresources[0]
	}
	return shared(o.c.patch(ctx, o.resource, name, kind, patch, options))
}
