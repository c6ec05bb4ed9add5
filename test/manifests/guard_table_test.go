//go:build integration && adopt

package manifests

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/test/kubetest"
	"github.com/rollcall-dev/rollcall/test/observe"
)

// The reasons why an admitted request leaves the chain running, and every validator able to restart. The test checks each.
const (
	podReturns = "the pod's workload creates it again"
	staged     = "the change is only staged, and every pod stays"
	podsStay   = "every pod stays"
)

// request is a column of the table.
type request struct {
	name string
	// resources are the rows to which the request applies; nil for all.
	resources []string
	send      func(context.Context, dynamic.ResourceInterface, *unstructured.Unstructured) error
	// admitted has the reason for each resource for which the guard admits the request.
	admitted map[string]string
}

const (
	sets        = "statefulsets"
	deployments = "deployments"
	replicaSets = "replicasets"
)

func deletion(name string, policy metav1.DeletionPropagation, resources ...string) request {
	return request{name, resources, func(ctx context.Context, api dynamic.ResourceInterface, o *unstructured.Unstructured) error {
		return api.Delete(ctx, o.GetName(), metav1.DeleteOptions{PropagationPolicy: &policy})
	}, map[string]string{"pods": podReturns}}
}

func edit(resource, spec, reason string, subresource ...string) request {
	return request{strings.Join(append([]string{"edit", spec}, subresource...), " "), []string{resource},
		func(ctx context.Context, api dynamic.ResourceInterface, o *unstructured.Unstructured) error {
			_, err := api.Patch(ctx, o.GetName(), types.MergePatchType, []byte(`{"spec":{`+spec+`}}`), metav1.PatchOptions{FieldManager: "helm"}, subresource...)
			return err
		}, map[string]string{resource: reason}}
}

// recreation deletes a workload without its pods, and creates it with other fields. After a denial, it creates the workload as it was.
func recreation(resource, spec, reason string) request {
	return request{"orphan, and create with {" + spec + "}", []string{resource}, func(ctx context.Context, api dynamic.ResourceInterface, o *unstructured.Unstructured) error {
		if err := api.Delete(ctx, o.GetName(), metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationOrphan)}); err != nil {
			return errors.New("the deletion has failed: " + err.Error()) // not the denial that the table expects
		}
		for _, err := api.Get(ctx, o.GetName(), metav1.GetOptions{}); err == nil; _, err = api.Get(ctx, o.GetName(), metav1.GetOptions{}) {
			time.Sleep(20 * time.Millisecond)
		}
		same := o.DeepCopy()
		same.SetResourceVersion("")
		changed := same.DeepCopy()
		fields, _, err := unstructured.NestedMap(changed.Object, "spec")
		if err := errors.Join(err, json.Unmarshal([]byte("{"+spec+"}"), &fields)); err != nil {
			return err
		}
		changed.Object["spec"] = fields
		if _, err = api.Create(ctx, changed, metav1.CreateOptions{}); kube.IsGuardDenial(err) {
			if _, restoreErr := api.Create(ctx, same, metav1.CreateOptions{}); restoreErr != nil {
				return errors.New("the advised creation has failed: " + restoreErr.Error())
			}
		}
		return err
	}, map[string]string{resource: reason}}
}

func requests() []request {
	const (
		denied   = ""
		template = `"template":{"metadata":{"annotations":{"kubectl.kubernetes.io/restartedAt":"now"}}}`
	)
	return []request{
		deletion("delete", metav1.DeletePropagationBackground),
		deletion("delete in the foreground, as replace --force does", metav1.DeletePropagationForeground),
		deletion("delete with --cascade=orphan", metav1.DeletePropagationOrphan,
			"secrets", "configmaps", "services", "persistentvolumeclaims", replicaSets, "validatornetworks", "customresourcedefinitions"),
		{"delete as a collection", nil, func(ctx context.Context, api dynamic.ResourceInterface, o *unstructured.Unstructured) error {
			return api.DeleteCollection(ctx, metav1.DeleteOptions{}, metav1.ListOptions{FieldSelector: "metadata.name=" + o.GetName()})
		}, map[string]string{"pods": podReturns}},

		recreation(sets, ``, podsStay),
		recreation(sets, `"replicas":null`, denied),
		recreation(sets, `"updateStrategy":null`, denied),
		recreation(sets, `"updateStrategy":{"rollingUpdate":{"partition":1}}`, denied),
		recreation(sets, `"ordinals":{"start":1}`, denied),
		recreation(deployments, ``, podsStay),
		recreation(deployments, `"paused":false`, denied),
		recreation(deployments, `"replicas":0`, denied),
		recreation(deployments, `"replicas":2`, denied),

		edit(sets, `"replicas":0`, denied, "scale"), edit(sets, `"replicas":1`, denied, "scale"), edit(sets, `"replicas":5`, podsStay, "scale"),
		edit(sets, `"replicas":0`, denied), edit(sets, `"replicas":null`, denied),
		edit(sets, template, staged),
		edit(sets, `"ordinals":{"start":1}`, denied),
		edit(sets, `"updateStrategy":null`, denied),
		edit(sets, `"updateStrategy":{"rollingUpdate":{"partition":1}},`+template, denied),
		edit(sets, `"updateStrategy":{"type":"OnDelete","rollingUpdate":null},`+template, staged),
		edit(sets, `"minReadySeconds":600,"revisionHistoryLimit":0`, podsStay),
		edit(sets, `"persistentVolumeClaimRetentionPolicy":{"whenDeleted":"Delete","whenScaled":"Delete"}`, podsStay),

		edit(deployments, `"replicas":0`, denied, "scale"), edit(deployments, `"replicas":2`, denied, "scale"),
		edit(deployments, `"replicas":0`, denied), edit(deployments, `"replicas":2`, denied),
		edit(deployments, template, staged),
		edit(deployments, `"paused":null`, denied), edit(deployments, `"paused":false,`+template, denied),
		edit(deployments, `"strategy":null`, denied),
		edit(deployments, `"minReadySeconds":30,"revisionHistoryLimit":0`, podsStay),

		edit(replicaSets, `"replicas":0`, denied, "scale"), edit(replicaSets, `"replicas":2`, denied, "scale"), edit(replicaSets, `"replicas":0`, denied),
	}
}

// rows returns the resources of the objects of a release, of those that Kubernetes creates for it, and of the network.
func rows() (all []schema.GroupVersionResource) {
	for _, name := range []string{"secrets", "configmaps", "services", "persistentvolumeclaims", "pods"} {
		all = append(all, schema.GroupVersionResource{Version: "v1", Resource: name})
	}
	for _, name := range []string{replicaSets, sets, deployments} {
		all = append(all, schema.GroupVersionResource{Group: "apps", Version: "v1", Resource: name})
	}
	return append(all, v1alpha1.NetworkResource, crdResource)
}

func TestEveryRequestForEveryObjectOfAReleaseIsDeniedOrHarmless(t *testing.T) {
	t.Parallel()
	for name, install := range map[string]func(*testing.T) release{"tutorial": tutorialRelease, "deployments": deploymentReleases} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, cells := install(t), map[string]int{}
			for _, resource := range rows() {
				for _, column := range requests() {
					if column.resources != nil && !slices.Contains(column.resources, resource.Resource) {
						continue
					}
					for _, object := range r.objects(t, resource) {
						r.checkCell(t, resource, object.GetName(), column)
						cells[column.admitted[resource.Resource]]++
					}
				}
			}
			require.NotZero(t, cells[""])
			t.Logf("denied: %d; %s: %d; %s: %d; %s: %d", cells[""], podReturns, cells[podReturns], staged, cells[staged], podsStay, cells[podsStay])
		})
	}
}

func (r release) api(resource schema.GroupVersionResource) dynamic.ResourceInterface {
	if resource == crdResource {
		return kubetest.Site{ControlPlane: r.ControlPlane}.Objects(resource)
	}
	return r.Objects(resource)
}

// objects omits Helm's records, and what Kubernetes puts into every namespace.
func (r release) objects(t *testing.T, resource schema.GroupVersionResource) []unstructured.Unstructured {
	t.Helper()
	list, err := r.api(resource).List(t.Context(), metav1.ListOptions{LabelSelector: "owner!=helm"})
	require.NoError(t, err)
	return slices.DeleteFunc(list.Items, func(o unstructured.Unstructured) bool { return o.GetName() == "kube-root-ca.crt" })
}

// checkCell sends a request for real, checks the reason for its admission, and undoes it.
func (r release) checkCell(t *testing.T, resource schema.GroupVersionResource, name string, column request) {
	t.Helper()
	api, cell, reason := r.api(resource), fmt.Sprintf("%s/%s: %s", resource.Resource, name, column.name), column.admitted[resource.Resource]
	before := r.settledPods(t, r.pods)
	object, err := api.Get(t.Context(), name, metav1.GetOptions{})
	require.NoError(t, err, cell)
	err = column.send(t.Context(), api, object)
	if reason == "" {
		require.True(t, kube.IsGuardDenial(err), "%s is not denied: %v", cell, err)
		require.Equal(t, before, r.settledPods(t, r.pods), cell)
		return
	}
	require.NoError(t, err, cell)
	if reason == podReturns {
		observe.Until(t, time.Minute, 20*time.Millisecond, cell, func(context.Context) error {
			if slices.Contains(r.settledPods(t, r.pods), object.GetUID()) {
				return errors.New("the pod still exists")
			}
			return nil
		})
		return
	}
	require.Subset(t, r.settledPods(t, 0), before, "%s, although %s", cell, reason)
	restore, err := json.Marshal([]map[string]any{{"op": "replace", "path": "/spec", "value": object.Object["spec"]}})
	require.NoError(t, err)
	_, err = api.Patch(t.Context(), name, types.JSONPatchType, restore, metav1.PatchOptions{FieldManager: fieldmanager.RollcallName})
	require.NoError(t, err, cell)
}

// settledPods waits until the controllers have observed every workload, and there are that many pods, unless count is 0.
func (r release) settledPods(t *testing.T, count int) []types.UID {
	t.Helper()
	pods := map[types.UID]bool{}
	observe.Until(t, time.Minute, 20*time.Millisecond, "the controllers", func(ctx context.Context) error {
		for _, resource := range rows() {
			if resource.Group != "apps" {
				continue
			}
			for _, o := range r.objects(t, resource) {
				if observed, _, _ := unstructured.NestedInt64(o.Object, "status", "observedGeneration"); observed != o.GetGeneration() {
					return errors.New(o.GetName() + " is not observed")
				}
			}
		}
		list, err := r.Admin().CoreV1().Pods(r.NS).List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		clear(pods)
		for i := range list.Items {
			if pod := &list.Items[i]; pod.DeletionTimestamp == nil && len(pod.OwnerReferences) > 0 {
				pods[pod.UID] = true
			}
		}
		if count > 0 && len(pods) != count {
			return fmt.Errorf("%d pods", len(pods))
		}
		return nil
	})
	return slices.Sorted(maps.Keys(pods))
}
