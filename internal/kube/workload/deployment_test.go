package workload_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// fakeSite is a network on a fake API server, without controllers. Its first validator has one entry.
type fakeSite struct {
	workload.Workloads
	clients *kube.Clients
}

var underLock = workload.WriteAuth{Token: 7, CheckLock: func(context.Context) error { return nil }}

func siteWith(alice v1alpha1.NodeSpec, objects ...runtime.Object) fakeSite {
	alice.Name = "alice"
	clients := &kube.Clients{Kube: fake.NewClientset(objects...), Namespace: "net"}
	return fakeSite{workload.New(clients, withNodes(alice)), clients}
}

func controlledBy(kind, name string) []metav1.OwnerReference {
	return []metav1.OwnerReference{{Kind: kind, Name: name, UID: "owner", Controller: new(true)}}
}

// deployedSite returns a site with Deployment node, after an edit.
func deployedSite(edit func(*appsv1.Deployment, *corev1.Pod)) fakeSite {
	labels, hashed := map[string]string{"app": "node"}, map[string]string{"app": "node", appsv1.DefaultDeploymentUniqueLabelKey: "abc"}
	spec := corev1.PodSpec{Containers: []corev1.Container{{Name: "node", Image: "v1"}}}
	d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Name: "node", Namespace: "net"}, Spec: appsv1.DeploymentSpec{
		Selector: &metav1.LabelSelector{MatchLabels: labels}, Strategy: appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType},
		Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: *spec.DeepCopy()},
	}}
	set := &appsv1.ReplicaSet{ObjectMeta: metav1.ObjectMeta{Name: "node-abc", Namespace: "net", Labels: hashed}}
	set.Spec.Template.Labels, set.Spec.Template.Spec = hashed, spec
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "node-abc-x", Namespace: "net", Labels: hashed, OwnerReferences: controlledBy("ReplicaSet", set.Name)}, Spec: spec}
	edit(d, p)
	return siteWith(v1alpha1.NodeSpec{Deployment: d.Name}, d, set, p)
}

func (s fakeSite) unit(t *testing.T) workload.NodeState {
	t.Helper()
	u, err := s.List(t.Context())
	require.NoError(t, err)
	return u.ByOrdinal[0]
}

func (s fakeSite) deployment(t *testing.T) *appsv1.Deployment {
	t.Helper()
	d, err := s.clients.Kube.AppsV1().Deployments("net").Get(t.Context(), "node", metav1.GetOptions{})
	require.NoError(t, err)
	return d
}

func (s fakeSite) apply(t *testing.T, p workload.Update) workload.NodeState {
	t.Helper()
	revisions, err := s.Apply(t.Context(), []workload.Update{p}, underLock)
	require.NoError(t, err)
	require.Equal(t, s.unit(t).TemplateRevision, revisions[0])
	return s.unit(t)
}

func TestApplyOnlyStagesTheChangeOfARunningDeployment(t *testing.T) {
	t.Parallel()
	s := deployedSite(func(*appsv1.Deployment, *corev1.Pod) {})
	before := s.deployment(t).Spec
	s.apply(t, workload.Update{HaltHeight: new(int64(90)), HaltVariable: "D_HALT_HEIGHT"})
	u := s.apply(t, workload.Update{Image: "v2", Strategy: workload.PinTemplate})
	require.Equal(t, before, s.deployment(t).Spec)
	require.Equal(t, []any{true, "v2", int64(90), u.PodRevision}, []any{u.IsOutdated, u.TemplateImage, u.HaltHeight, u.NextPodRevision})
	template, err := workload.RevisionTemplate(t.Context(), s.clients, u.TemplateRevision)
	require.NoError(t, err)
	require.Equal(t, "v2", template.Spec.Containers[0].Image)

	require.False(t, s.apply(t, workload.Update{BaseRevision: u.PodRevision}).IsOutdated)
	require.NotContains(t, s.deployment(t).Annotations, workload.StagedAnnotation)

	s.apply(t, workload.Update{Image: "v2"})
	edited := s.deployment(t)
	edited.Spec.Template.Spec.Containers[0].Image = "v3"
	_, err = s.clients.Kube.AppsV1().Deployments("net").Update(t.Context(), edited, metav1.UpdateOptions{})
	require.NoError(t, err)
	require.Equal(t, "v3", s.unit(t).TemplateImage, "another writer's edit discards the staged change")
	require.True(t, s.unit(t).HasUnobservedChange, "the pod is about to stop")
}

func TestAPausedDeploymentKeepsAStagedTemplateThroughAPlainRestart(t *testing.T) {
	t.Parallel()
	s := deployedSite(func(d *appsv1.Deployment, _ *corev1.Pod) {
		d.Spec.Paused, d.Spec.Template.Spec.Containers[0].Image = true, "v2"
	})
	before := s.unit(t)
	require.Equal(t, []any{true, false, before.PodRevision}, []any{before.IsOutdated, before.HasUnobservedChange, before.NextPodRevision})

	// No controller stops the pod, so Recreate waits until the context ends.
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	require.Error(t, s.Recreate(ctx, []workload.Replacement{{Pod: before.Pod, Revision: before.PodRevision}}, underLock))
	resumed := s.deployment(t)
	require.Equal(t, []any{false, "v1"}, []any{resumed.Spec.Paused, resumed.Spec.Template.Spec.Containers[0].Image})
	require.Equal(t, before.TemplateRevision, s.unit(t).TemplateRevision)

	for updated, isPaused := range []bool{false, true} { // first the old pod counts, then the new one
		resumed.Status = appsv1.DeploymentStatus{Replicas: 1, UpdatedReplicas: int32(updated)}
		_, err := s.clients.Kube.AppsV1().Deployments("net").UpdateStatus(t.Context(), resumed, metav1.UpdateOptions{})
		require.NoError(t, err)
		s.apply(t, workload.Update{Strategy: workload.PauseRollout})
		require.Equal(t, isPaused, s.deployment(t).Spec.Paused)
	}
	require.Equal(t, "v2", s.deployment(t).Spec.Template.Spec.Containers[0].Image)
	require.NotContains(t, s.deployment(t).Annotations, workload.StagedAnnotation)
}

// The old ReplicaSet would start a pod beside the terminating one.
func TestNoWriteReturnsToTheReplicaSetOfATerminatingPod(t *testing.T) {
	t.Parallel()
	stopped := deployedSite(func(d *appsv1.Deployment, p *corev1.Pod) {
		d.Spec.Replicas, p.DeletionTimestamp = new(int32(0)), new(metav1.Now())
	})
	require.NoError(t, stopped.SetRunning(t.Context(), 0, true, underLock))
	reverted := deployedSite(func(d *appsv1.Deployment, p *corev1.Pod) {
		d.Spec.Template.Spec.Containers[0].Image, d.Spec.Template.Annotations, p.DeletionTimestamp = "v2", map[string]string{"a": "b"}, new(metav1.Now())
	})
	reverted.apply(t, workload.Update{BaseRevision: reverted.unit(t).PodRevision, Strategy: workload.PinTemplate})
	for _, s := range []fakeSite{stopped, reverted} {
		require.True(t, s.unit(t).ExpectsPod)
		require.Equal(t, s.unit(t).PodRevision, s.unit(t).NextPodRevision)
		require.NotEmpty(t, s.deployment(t).Spec.Template.Annotations[workload.RestartAnnotation])
	}
}

func TestARefusedRestartLeavesADeploymentUnchanged(t *testing.T) {
	t.Parallel()
	for message, edit := range map[string]func(*appsv1.Deployment){
		"strategy RollingUpdate":          func(d *appsv1.Deployment) { d.Spec.Strategy.Type = appsv1.RollingUpdateDeploymentStrategyType },
		"Chainlet one controls":           func(d *appsv1.Deployment) { d.OwnerReferences = controlledBy("Chainlet", "one") },
		"a newer run":                     func(d *appsv1.Deployment) { d.Annotations = map[string]string{workload.TokenAnnotation: "8"} },
		workload.ErrChecksExpired.Error(): func(*appsv1.Deployment) {},
	} {
		s := deployedSite(func(d *appsv1.Deployment, _ *corev1.Pod) { edit(d) })
		before, u := s.deployment(t), s.unit(t)
		require.ErrorContains(t, s.Recreate(t.Context(), []workload.Replacement{{Pod: u.Pod, Revision: u.PodRevision, Deadline: time.Unix(1, 0)}}, underLock), message)
		require.Equal(t, before, s.deployment(t))
		require.NotNil(t, s.unit(t).Pod)
	}
}

func TestOnlyAPodThatReturnsUnderItsNameIsDeleted(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		meta metav1.ObjectMeta
		want fault.Code
	}{
		"an operator's":    {metav1.ObjectMeta{OwnerReferences: controlledBy("ChainNode", "one")}, fault.OK},
		"without an owner": {metav1.ObjectMeta{}, fault.Refused},
		"a generated name": {metav1.ObjectMeta{GenerateName: "no", OwnerReferences: controlledBy("ReplicaSet", "no")}, fault.Refused},
	} {
		c.meta.Name, c.meta.Namespace = "node", "net"
		s := siteWith(v1alpha1.NodeSpec{Pod: "node"}, &corev1.Pod{ObjectMeta: c.meta})
		u := s.unit(t)
		require.Equal(t, c.want == fault.OK, u.RestartBlocker == nil, name)
		require.Equal(t, c.want, fault.CodeOf(s.Recreate(t.Context(), []workload.Replacement{{Pod: u.Pod, Revision: u.PodRevision}}, underLock)), name)
		require.Equal(t, c.want == fault.OK, s.unit(t).Pod == nil, name)
		require.True(t, s.unit(t).ExpectsPod, "a proof must wait for the next pod")
	}
}

func TestAnInjectedDefaultContainerDoesNotHideTheNode(t *testing.T) {
	t.Parallel()
	const annotation = "kubectl.kubernetes.io/default-container"
	for want, created := range map[string]string{
		"node":     `{"f:spec":{"f:restartPolicy":{}}}`,
		"exporter": `{"f:spec":{"f:restartPolicy":{}},"f:metadata":{"f:annotations":{"f:` + annotation + `":{}}}}`,
	} {
		p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{
			Name: "node", Namespace: "net", Annotations: map[string]string{annotation: "exporter"},
			ManagedFields: []metav1.ManagedFieldsEntry{{FieldsV1: metav1.NewFieldsV1(created)}},
		}}
		p.Spec.Containers = []corev1.Container{{Name: "exporter", Image: "a"}, {Name: "node", Image: "b", Ports: []corev1.ContainerPort{{ContainerPort: 26656}}}}
		require.Equal(t, want, workload.NodeContainer(p).Name)
		require.Equal(t, want, workload.NodeContainer(siteWith(v1alpha1.NodeSpec{Pod: "node"}, p).unit(t).Pod).Name)
	}
}
