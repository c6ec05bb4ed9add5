package workload

import (
	"cmp"
	"context"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// StatefulSetOf returns the StatefulSet that runs a node. For a Deployment or a Kubernetes operator's pod, it returns a
// view: an in-memory StatefulSet with that object's metadata, replicas and pod template. A view must not be written to
// the API server.
func StatefulSetOf(ctx context.Context, c *kube.Clients, layout roster.Layout, ordinal int) (*appsv1.StatefulSet, error) {
	c = c.ForCluster(layout.Cluster(ordinal))
	switch w := layout.Workload(ordinal); w.Kind {
	case roster.Deployment:
		d, err := deployment{clients: c, name: w.Name}.get(ctx)
		if err != nil {
			return nil, err
		}
		return deploymentAsStatefulSet(d), nil
	case roster.OperatorPod:
		t, err := podAsTemplate(ctx, c, w.Name)
		if err != nil {
			return nil, err
		}
		return newView(w.Kind, t.ObjectMeta, t), nil
	default:
		return (&statefulSet{c, w.Name}).Get(ctx)
	}
}

// SourceWorkload returns the kind and the name of the real object from which StatefulSetOf has built its result.
func SourceWorkload(set *appsv1.StatefulSet) roster.Workload {
	return roster.Workload{Kind: cmp.Or(roster.Kind(set.Kind), roster.StatefulSet), Name: set.Name}
}

func newView(kind roster.Kind, meta metav1.ObjectMeta, template corev1.PodTemplateSpec) *appsv1.StatefulSet {
	return &appsv1.StatefulSet{
		TypeMeta: metav1.TypeMeta{Kind: string(kind)}, ObjectMeta: meta, Spec: appsv1.StatefulSetSpec{Template: template},
	}
}

// deploymentAsStatefulSet presents a Deployment as a StatefulSet with a paused rollout. The update revision includes
// the change in StagedAnnotation, and the current revision is the template in the Deployment's spec.
func deploymentAsStatefulSet(object *appsv1.Deployment) *appsv1.StatefulSet {
	change, template := stagedChangeOf(object)
	s := newView(roster.Deployment, object.ObjectMeta, template)
	s.Spec.Replicas, s.Spec.Selector = object.Spec.Replicas, object.Spec.Selector
	s.Spec.MinReadySeconds, s.Spec.RevisionHistoryLimit = object.Spec.MinReadySeconds, object.Spec.RevisionHistoryLimit
	s.Spec.PodManagementPolicy = appsv1.ParallelPodManagement
	s.Spec.UpdateStrategy.RollingUpdate = &appsv1.RollingUpdateStatefulSetStrategy{Partition: new(int32(pausePartition))}
	revision := revisionOf(object.Name, template)
	s.Status = appsv1.StatefulSetStatus{
		ObservedGeneration: object.Generation, CurrentRevision: cmp.Or(change.FromRevision, revision), UpdateRevision: revision,
	}
	return s
}
