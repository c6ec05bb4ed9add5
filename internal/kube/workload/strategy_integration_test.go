//go:build integration

package workload_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// rollout is a StatefulSet of two ready pods under the real controller.
type rollout struct {
	site
	w *workload.SingleStatefulSet
	c workload.WriteAuth
}

func newRollout(t *testing.T) rollout {
	t.Helper()
	s := site{kubetest.NewSite(t)}
	s.kubelet(t)
	s.createStatefulSet(t, "validator", appsv1.ParallelPodManagement)
	s.settled(t, 2)
	s.versions(t)
	return rollout{s, s.workload(t, "roller"), workload.WriteAuth{Token: 7, CheckLock: allowed}}
}

func (r rollout) unit(t *testing.T, ordinal int) workload.NodeState {
	t.Helper()
	u, err := r.w.List(t.Context())
	require.NoError(t, err)
	return u.ByOrdinal[ordinal]
}

func (r rollout) recreate(t *testing.T, ordinal int, revision string) error {
	t.Helper()
	return r.w.Recreate(t.Context(), []workload.Replacement{{Pod: r.unit(t, ordinal).Pod, Revision: revision}}, r.c)
}

func write(ctx context.Context, w workload.Workloads, c workload.WriteAuth, p workload.Update) error {
	_, err := w.Apply(ctx, []workload.Update{p}, c)
	return err
}

// apply is a server-side apply without force, as Helm 4 does it.
func (r rollout) apply(t *testing.T, spec string) error {
	t.Helper()
	manifest := fmt.Appendf(nil, `{"apiVersion":"apps/v1","kind":"StatefulSet","metadata":{"name":"validator"},"spec":%s}`, spec)
	_, err := r.Admin().AppsV1().StatefulSets(r.NS).Patch(t.Context(), "validator", types.ApplyPatchType, manifest, metav1.PatchOptions{FieldManager: "helm"})
	return err
}

func TestTheOwnersOnDeleteIsLeftAlone(t *testing.T) {
	t.Parallel()
	r := newRollout(t)
	_, err := r.Admin().AppsV1().StatefulSets(r.NS).Patch(t.Context(), "validator", types.MergePatchType,
		[]byte(`{"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null}}}`), metav1.PatchOptions{FieldManager: "helm"})
	require.NoError(t, err)
	old := r.unit(t, 0).PodRevision
	r.template(t, "2")
	require.NoError(t, write(t.Context(), r.w, r.c, workload.Update{Strategy: workload.PauseRollout}))
	require.NoError(t, write(t.Context(), r.w, r.c, workload.Update{Strategy: workload.PinTemplate}))
	require.Equal(t, fault.Refused, fault.CodeOf(r.recreate(t, 0, old)), "the pod would get the template")
	require.NoError(t, r.recreate(t, 0, r.unit(t, 0).TemplateRevision))
	require.Equal(t, [2]string{"2", ""}, r.versions(t))

	restored, err := r.w.Apply(t.Context(), []workload.Update{{BaseRevision: old, Strategy: workload.PinTemplate}}, r.c)
	require.NoError(t, err)
	require.Equal(t, old, restored[0])
	require.NoError(t, r.recreate(t, 0, old))
	require.Equal(t, [2]string{"", ""}, r.versions(t))
	set := r.StatefulSet(t, "validator")
	require.Equal(t, appsv1.StatefulSetUpdateStrategy{Type: appsv1.OnDeleteStatefulSetStrategyType}, set.Spec.UpdateStrategy)
	require.NotContains(t, set.Annotations, workload.OnDeleteAnnotation)
}

func TestAnImageIsAddedToARestoredRevisionInOneWrite(t *testing.T) {
	t.Parallel()
	r := newRollout(t)
	require.NoError(t, write(t.Context(), r.w, r.c, workload.Update{Strategy: workload.PauseRollout}))
	old, want := r.unit(t, 0).PodRevision, r.StatefulSet(t, "validator").Spec.Template
	r.template(t, "2")
	before := r.StatefulSet(t, "validator").Generation

	require.NoError(t, write(t.Context(), r.w, r.c, workload.Update{BaseRevision: old, Image: "chain:next"}))
	set := r.StatefulSet(t, "validator")
	want.Spec.Containers[0].Image = "chain:next"
	require.Equal(t, want, set.Spec.Template)
	require.Equal(t, before+1, set.Generation)
	require.Equal(t, old, r.unit(t, 0).NextPodRevision, "a recreated pod keeps its revision")
}

func TestAWholePlanIsOneWrite(t *testing.T) {
	t.Parallel()
	for name, restore := range map[string]bool{"on the template": false, "on an earlier revision": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRollout(t)
			want := r.StatefulSet(t, "validator").Spec.Template
			require.NoError(t, write(t.Context(), r.w, r.c, workload.Update{HaltHeight: new(int64(90))}))
			require.EqualValues(t, 90, r.unit(t, 0).HaltHeight)
			require.True(t, r.unit(t, 0).IsRolloutPaused, "a new template restarts no pod")
			p := workload.Update{Image: "chain:next", HaltHeight: new(int64(0)), Strategy: workload.PinTemplate}
			if restore {
				p.BaseRevision = r.unit(t, 0).TemplateRevision
				r.template(t, "2")
			}
			before := r.StatefulSet(t, "validator").Generation

			require.NoError(t, write(t.Context(), r.w, r.c, p))
			set := r.StatefulSet(t, "validator")
			want.Spec.Containers[0].Image = "chain:next"
			require.Equal(t, want, set.Spec.Template)
			require.Equal(t, before+1, set.Generation)
			require.Equal(t, workload.OnDeleteForPin, r.unit(t, 0).OnDeleteReason)
		})
	}
}

func TestAPinLastsUntilEveryPodHasTheTemplate(t *testing.T) {
	t.Parallel()
	r := newRollout(t)
	require.NoError(t, write(t.Context(), r.w, r.c, workload.Update{Strategy: workload.PauseRollout}))
	r.template(t, "2")
	require.NoError(t, write(t.Context(), r.w, r.c, workload.Update{Strategy: workload.PinTemplate}))
	require.NoError(t, r.recreate(t, 0, r.unit(t, 0).TemplateRevision))
	require.NoError(t, write(t.Context(), r.w, r.c, workload.Update{Strategy: workload.PauseRollout}))
	require.Equal(t, [2]string{"2", ""}, r.versions(t))

	require.NoError(t, r.Admin().CoreV1().Pods(r.NS).Delete(t.Context(), "validator-0", metav1.DeleteOptions{}))
	require.Equal(t, [2]string{"2", ""}, r.versions(t), "an evicted pod keeps the new revision")

	require.NoError(t, r.recreate(t, 1, r.unit(t, 1).TemplateRevision))
	require.Eventually(t, func() bool { return r.unit(t, 0).CanUnpin }, time.Minute, 50*time.Millisecond)
	require.NoError(t, write(t.Context(), r.w, r.c, workload.Update{Strategy: workload.PauseRollout}))
	u := r.unit(t, 0)
	require.Empty(t, u.OnDeleteReason)
	require.True(t, u.IsRolloutPaused)
	require.Equal(t, u.TemplateRevision, u.NextPodRevision)
}

func TestAPinEndsAlthoughTheTemplateWasEditedAfterItsRollout(t *testing.T) {
	t.Parallel()
	for name, pinAgain := range map[string]bool{"the edit is pending": false, "the edit is pinned too": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRollout(t)
			require.NoError(t, write(t.Context(), r.w, r.c, workload.Update{Strategy: workload.PauseRollout}))
			r.template(t, "2")
			require.NoError(t, write(t.Context(), r.w, r.c, workload.Update{Strategy: workload.PinTemplate}))
			deployed := r.unit(t, 0).TemplateRevision
			require.NoError(t, r.recreate(t, 0, deployed))
			require.NoError(t, r.recreate(t, 1, deployed))
			require.Eventually(t, func() bool { return r.unit(t, 0).CanUnpin }, time.Minute, 50*time.Millisecond)
			advanced := r.unit(t, 0).CurrentRevision == deployed // older controllers leave it under OnDelete

			r.template(t, "3")
			if pinAgain {
				require.NoError(t, write(t.Context(), r.w, r.c, workload.Update{Strategy: workload.PinTemplate}))
			}
			require.NoError(t, write(t.Context(), r.w, r.c, workload.Update{Strategy: workload.PauseRollout}))
			want := r.unit(t, 0).TemplateRevision
			if advanced && !pinAgain {
				want = deployed
			}
			t.Logf("the controller has advanced the current revision: %t", advanced)
			require.Equal(t, want, r.unit(t, 0).NextPodRevision)
		})
	}
}

func TestAManifestAppliesWithoutConflictAfterwards(t *testing.T) {
	t.Parallel()
	r := newRollout(t)
	require.NoError(t, write(t.Context(), r.w, r.c, workload.Update{Image: "chain:2"}))
	require.NoError(t, write(t.Context(), r.w, r.c, workload.Update{Strategy: workload.PinTemplate}))
	require.NoError(t, r.apply(t, `{"updateStrategy":{"type":"RollingUpdate","rollingUpdate":{"partition":2000}},"template":{"spec":{"containers":[{"name":"node","image":"chain:3"}]}}}`))
	require.Equal(t, [2]string{"", ""}, r.versions(t))
}

func TestTheImageGoesToTheNodeAndNotToASidecar(t *testing.T) {
	t.Parallel()
	r := newRollout(t)
	require.NoError(t, write(t.Context(), r.w, r.c, workload.Update{Strategy: workload.PauseRollout}))
	_, err := r.Admin().AppsV1().StatefulSets(r.NS).Patch(t.Context(), "validator", types.StrategicMergePatchType, []byte(`{"spec":{"template":{
		"metadata":{"annotations":{"kubectl.kubernetes.io/default-container":"node"}},"spec":{"containers":[{"name":"exporter","image":"other"}]}}}}`), metav1.PatchOptions{})
	require.NoError(t, err)
	require.NoError(t, write(t.Context(), r.w, r.c, workload.Update{Image: "chain:2"}))
	images := []string{}
	for _, c := range r.StatefulSet(t, "validator").Spec.Template.Spec.Containers {
		images = append(images, c.Name+"="+c.Image)
	}
	require.Equal(t, []string{"exporter=other", "node=chain:2"}, images)
}

func TestOnDeleteEndsAlthoughAGitOpsToolHasCopiedIt(t *testing.T) {
	t.Parallel()
	for manager, want := range map[string]appsv1.StatefulSetUpdateStrategyType{
		"kustomize-controller": appsv1.RollingUpdateStatefulSetStrategyType,
		"argocd-controller":    appsv1.RollingUpdateStatefulSetStrategyType,
		"helm":                 appsv1.OnDeleteStatefulSetStrategyType, // it applies only what the chart renders
	} {
		t.Run(manager, func(t *testing.T) {
			t.Parallel()
			r := newRollout(t)
			require.NoError(t, write(t.Context(), r.w, r.c, workload.Update{Strategy: workload.PinTemplate}))
			r.sync(t, manager, `{"updateStrategy":{"type":"OnDelete"}}`)
			require.Eventually(t, func() bool { return r.StatefulSet(t, "validator").Status.ReadyReplicas == 2 }, time.Minute, 50*time.Millisecond)
			require.NoError(t, write(t.Context(), r.w, r.c, workload.Update{Strategy: workload.PauseRollout}))
			require.Equal(t, want, r.StatefulSet(t, "validator").Spec.UpdateStrategy.Type)
		})
	}
}
