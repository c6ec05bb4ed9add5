package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	"k8s.io/apimachinery/pkg/util/validation/field"
	appsdefaults "k8s.io/kubernetes/pkg/apis/apps/v1"
)

// document is an object, or a part of it, as decoded JSON.
type document = map[string]any

// Options are the options of a write.
type Options struct {
	Manager     string
	Subresource string
	DryRun      bool
	Strict      bool // an unknown field of a custom resource is an error

	applied document // the configuration of a server-side apply
}

func (r Resource) group() schema.GroupResource { return schema.GroupResource{Resource: string(r)} }

func (c *Cluster) get(r Resource, name string) (Object, error) {
	if o := c.Get(r, name); o != nil {
		return o, nil
	}
	if p := c.runnerPod(name); r == Pods && p != nil {
		return p, nil
	}
	return nil, apierrors.NewNotFound(r.group(), name)
}

// Create stores a new object, which the caller must not modify afterwards.
func (c *Cluster) Create(r Resource, o Object, opts Options) (Object, error) {
	if r == Events { // nothing reads them back
		c.Changed(Change{Resource: r, New: o})
		return o, nil
	}
	if r == Pods && c.DeniesPods {
		return nil, apierrors.NewForbidden(r.group(), o.GetName(), errors.New(`admission webhook "policy" denied the request`))
	}
	if c.Get(r, o.GetName()) != nil {
		return nil, apierrors.NewAlreadyExists(r.group(), o.GetName())
	}
	if p, ok := o.(*corev1.Pod); ok && !opts.DryRun {
		c.schedule(p)
		c.Put(r, p)
		c.sets.queue(metav1.GetControllerOfNoCopy(p).Name)
		return p, nil
	}
	return c.write(r, nil, o, opts)
}

// Update replaces an object, which the caller must not modify afterwards.
func (c *Cluster) Update(r Resource, o Object, opts Options) (Object, error) {
	old, err := c.get(r, o.GetName())
	if err != nil {
		return nil, err
	}
	return c.write(r, old, o, opts)
}

// Patch applies a merge patch or a strategic merge patch.
func (c *Cluster) Patch(r Resource, name string, kind types.PatchType, raw []byte, opts Options) (Object, error) {
	if r == ConfigMaps && (kind == types.JSONPatchType || kind == types.ApplyPatchType) {
		return c.patchConfigMap(name, kind, raw, opts)
	}
	var patch document
	if err := utiljson.Unmarshal(raw, &patch); err != nil {
		return nil, apierrors.NewBadRequest(err.Error())
	}
	return c.patch(r, name, kind, patch, opts)
}

func (c *Cluster) patch(r Resource, name string, kind types.PatchType, patch document, opts Options) (Object, error) {
	old, err := c.get(r, name)
	if err != nil {
		return nil, err
	}
	doc, err := runtime.DefaultUnstructuredConverter.ToUnstructured(old.DeepCopyObject())
	if err != nil {
		return nil, err
	}
	switch kind {
	case types.MergePatchType:
		merge(doc, patch)
	case types.StrategicMergePatchType:
		if doc, err = strategicpatch.StrategicMergeMapPatch(doc, patch, old); err != nil {
			return nil, apierrors.NewBadRequest(err.Error())
		}
	default:
		return nil, c.unsupported("patch type " + string(kind))
	}
	var o Object
	switch old.(type) {
	case *unstructured.Unstructured:
		return c.write(r, old, &unstructured.Unstructured{Object: doc}, opts)
	case *appsv1.StatefulSet:
		o = &appsv1.StatefulSet{}
	case *appsv1.Deployment:
		o = &appsv1.Deployment{}
	case *policyv1.PodDisruptionBudget:
		o = &policyv1.PodDisruptionBudget{}
	case *corev1.Pod:
		o = &corev1.Pod{}
	case *corev1.ConfigMap:
		o = &corev1.ConfigMap{}
	default:
		return nil, c.unsupported("patch of " + string(r))
	}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(doc, o); err != nil {
		return nil, apierrors.NewBadRequest(err.Error())
	}
	return c.write(r, old, o, opts)
}

// Apply is a forced server-side apply of a manifest that has only a spec.
func (c *Cluster) Apply(r Resource, manifest Object, manager string) error {
	raw, err := json.Marshal(manifest)
	if err != nil {
		return err
	}
	var doc document
	if err := utiljson.Unmarshal(raw, &doc); err != nil {
		return err
	}
	opts := Options{Manager: manager, applied: document{"spec": doc["spec"]}}
	old := c.Get(r, manifest.GetName())
	if old == nil {
		_, err = c.Create(r, manifest, opts)
		return err
	}
	patch := runtime.DeepCopyJSON(opts.applied)
	for _, path := range abandoned(old, opts) {
		if err := unstructured.SetNestedField(patch, nil, path...); err != nil {
			return err
		}
	}
	_, err = c.patch(r, manifest.GetName(), types.MergePatchType, patch, opts)
	return err
}

// merge applies an RFC 7386 patch to doc.
func merge(doc, patch document) {
	for key, value := range patch {
		switch value := value.(type) {
		case nil:
			delete(doc, key)
		case document:
			inner, ok := doc[key].(document)
			if !ok {
				inner = document{}
			}
			merge(inner, value)
			doc[key] = inner
		default:
			doc[key] = value
		}
	}
}

func (c *Cluster) unsupported(what string) error {
	err := fmt.Errorf("the cluster model does not support %s", what)
	c.Fail(err)
	return apierrors.NewInternalError(err)
}

// write checks and stores an object. old is nil for a creation.
func (c *Cluster) write(r Resource, old, o Object, opts Options) (Object, error) {
	if old != nil {
		version, uid := o.GetResourceVersion(), o.GetUID()
		if version != "" && version != old.GetResourceVersion() || uid != "" && uid != old.GetUID() {
			return nil, apierrors.NewConflict(r.group(), o.GetName(), errors.New("the object has been modified"))
		}
		o.SetResourceVersion(old.GetResourceVersion())
		o.SetUID(old.GetUID())
	}
	if err := c.admit(r, old, o, opts); err != nil {
		return nil, err
	}
	changed := old == nil || !reflect.DeepEqual(specOf(old), specOf(o))
	if changed {
		o.SetGeneration(o.GetGeneration() + 1)
	}
	if (changed || opts.applied != nil) && r != Locks {
		if err := recordManager(old, o, opts); err != nil {
			return nil, err
		}
	}
	if !opts.DryRun && (changed || !reflect.DeepEqual(old, o)) {
		c.Put(r, o)
	}
	return o, nil
}

// admit sets defaults and validates.
func (c *Cluster) admit(r Resource, old, o Object, opts Options) error {
	switch o := o.(type) {
	case *unstructured.Unstructured:
		before, _ := old.(*unstructured.Unstructured)
		return c.crds[r].admit(before, o, opts)
	case *appsv1.Deployment:
		appsdefaults.SetObjectDefaults_Deployment(o)
	case *appsv1.StatefulSet:
		appsdefaults.SetObjectDefaults_StatefulSet(o)
		if u := o.Spec.UpdateStrategy; u.Type == appsv1.OnDeleteStatefulSetStrategyType && u.RollingUpdate != nil {
			return apierrors.NewInvalid(schema.GroupKind{Group: "apps", Kind: "StatefulSet"}, o.Name, field.ErrorList{
				field.Forbidden(field.NewPath("spec", "updateStrategy", "rollingUpdate"), "only allowed for updateStrategy 'RollingUpdate'"),
			})
		}
	}
	return nil
}

func specOf(o Object) any {
	switch o := o.(type) {
	case *unstructured.Unstructured:
		return o.Object["spec"]
	case *appsv1.StatefulSet:
		return &o.Spec
	case *appsv1.Deployment:
		return &o.Spec
	case *policyv1.PodDisruptionBudget:
		return &o.Spec
	}
	return nil
}

// DeletePod starts the graceful deletion of a pod.
func (c *Cluster) DeletePod(name string, opts metav1.DeleteOptions) error {
	p := c.Pod(name)
	switch {
	case p == nil:
		return apierrors.NewNotFound(Pods.group(), name)
	case opts.Preconditions != nil && opts.Preconditions.UID != nil && *opts.Preconditions.UID != p.UID:
		return apierrors.NewConflict(Pods.group(), name, errors.New("the UID in the precondition does not match"))
	case opts.GracePeriodSeconds != nil && *opts.GracePeriodSeconds == 0:
		return c.unsupported("forced deletion")
	case len(opts.DryRun) > 0 || p.DeletionTimestamp != nil:
		return nil
	}
	deleted, grace := *p, p.Spec.TerminationGracePeriodSeconds
	if opts.GracePeriodSeconds != nil {
		grace = opts.GracePeriodSeconds
	}
	deleted.DeletionTimestamp, deleted.DeletionGracePeriodSeconds = new(metav1.NewTime(now().Add(time.Duration(*grace)*time.Second))), grace
	c.Put(Pods, &deleted)
	return nil
}
