package workload

import (
	"context"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Under podManagementPolicy OrderedReady, the StatefulSet controller creates a pod only when all
// lower pods are ready. On a halted chain a pod may need the others to become ready, and slow starts
// add up. The policy is immutable, so Rollcall creates the pods that the controller holds back. The
// controller accepts any pod with the right name and owner, and the API server keeps the name unique.

// sequential reports whether a StatefulSet's controller starts one pod at a time.
func sequential(s *appsv1.StatefulSet) bool {
	return s != nil && Replicas(s) > 1 && s.Spec.PodManagementPolicy != appsv1.ParallelPodManagement
}

// HeldBack returns the validators whose missing pods the controller does not create yet.
func (u *Units) HeldBack() (held roster.Ordinals) {
	if !sequential(u.Set) || u.Set.DeletionTimestamp != nil || u.Unobserved() {
		return nil
	}
	waits := false
	for _, o := range u.Asked() {
		pod := u.Each[o].Pod
		if pod == nil && waits {
			held = append(held, o)
		}
		waits = waits || !Ready(pod) || u.Set.Spec.MinReadySeconds > 0
	}
	return held
}

// Lingers reports whether the controller keeps a pod above the replicas, because a lower pod is not ready.
func (u *Units) Lingers(ordinal int) bool {
	unit := u.Each[ordinal]
	orderedReady := u.Set != nil && u.Set.Spec.PodManagementPolicy != appsv1.ParallelPodManagement
	if !orderedReady || unit.Asked || unit.Pod == nil {
		return false
	}
	return unit.Pod.DeletionTimestamp == nil && slices.ContainsFunc(u.Asked(), func(o int) bool { return !Ready(u.Each[o].Pod) })
}

// StartHeldBack creates the pods of u.HeldBack, with the revisions that the controller would use.
func StartHeldBack(ctx context.Context, clients *kube.Clients, u *Units, c Change) error {
	for _, o := range u.Order.Separate() { // these nodes may share a StatefulSet
		if unit := u.Each[o]; unit.Asked && unit.Pod == nil && u.Shared(o) {
			if err := (&statefulSet{clients.In(unit.Cluster), u.Order.StatefulSet(o)}).startHeldBack(ctx, c); err != nil {
				return err
			}
		}
	}
	for _, o := range u.HeldBack() {
		template, revision := u.Set.Spec.Template, u.Each[o].Next
		if revision != u.Each[o].Template {
			var err error
			if template, err = RevisionTemplate(ctx, clients.In(u.Each[o].Cluster), revision); err != nil {
				return err
			}
		}
		if err := c.Check(ctx); err != nil {
			return err
		}
		if err := createPod(ctx, clients.In(u.Each[o].Cluster), u.Set, podOf(u.Set, &template, revision, o), nil); err != nil {
			return err
		}
	}
	return nil
}

// startHeldBack is StartHeldBack for the current state of a StatefulSet.
func (w *statefulSet) startHeldBack(ctx context.Context, c Change) error {
	s, err := w.Get(ctx)
	if err != nil || !sequential(s) {
		return err
	}
	u, err := (&Single{statefulSet: *w}).List(ctx)
	if err != nil {
		return err
	}
	return StartHeldBack(ctx, w.clients, u, c)
}

// MayStartHeldBack returns an error if StartHeldBack could be needed, and lacks its permission.
func MayStartHeldBack(ctx context.Context, clients *kube.Clients, u *Units) error {
	if !sequential(u.Set) {
		return nil
	}
	pod := podOf(u.Set, &u.Set.Spec.Template, u.Set.Status.UpdateRevision, firstOrdinal(u.Set))
	return createPod(ctx, clients.In(u.Order.Cluster(0)), u.Set, pod, []string{metav1.DryRunAll})
}

func createPod(ctx context.Context, clients *kube.Clients, s *appsv1.StatefulSet, pod *corev1.Pod, dryRun []string) error {
	_, err := clients.Kube.CoreV1().Pods(clients.Namespace).Create(ctx, pod, metav1.CreateOptions{
		FieldManager: fieldmanager.Rollcall, DryRun: dryRun,
	})
	switch {
	// A quota counts the dry run's pod in addition to the pod that it would replace.
	case apierrors.IsAlreadyExists(err),
		dryRun != nil && apierrors.IsForbidden(err) && strings.Contains(err.Error(), "exceeded quota"):
		return nil
	case apierrors.IsForbidden(err):
		return fault.New(fault.Config, "StatefulSet %s starts its pods sequentially, and Rollcall may not create them to start them together", s.Name).
			Because("%w", err).
			Hint("run: %s; if an admission policy rejects the pod, recreate the StatefulSet with podManagementPolicy: Parallel after kubectl delete --cascade=orphan", remedy.ApplyRBAC())
	}
	return kube.Explain(err, "create", "pods", clients.Namespace, pod.Name)
}

// podOf returns a StatefulSet's pod with the identity and the claims that the controller gives it.
func podOf(s *appsv1.StatefulSet, template *corev1.PodTemplateSpec, revision string, ordinal int) *corev1.Pod {
	t, name := template.DeepCopy(), roster.PodName(s.Name, ordinal)
	pod := &corev1.Pod{Spec: t.Spec, ObjectMeta: metav1.ObjectMeta{
		Name: name, GenerateName: s.Name + "-", Labels: t.Labels, Annotations: t.Annotations, Finalizers: t.Finalizers,
		// blockOwnerDeletion would need a permission for the StatefulSet's finalizers.
		OwnerReferences: []metav1.OwnerReference{
			{APIVersion: "apps/v1", Kind: "StatefulSet", Name: s.Name, UID: s.UID, Controller: new(true)},
		},
	}}
	metav1.SetMetaDataLabel(&pod.ObjectMeta, appsv1.StatefulSetPodNameLabel, name)
	metav1.SetMetaDataLabel(&pod.ObjectMeta, appsv1.PodIndexLabel, strconv.Itoa(ordinal))
	metav1.SetMetaDataLabel(&pod.ObjectMeta, appsv1.ControllerRevisionHashLabelKey, revision)
	pod.Spec.Hostname, pod.Spec.Subdomain = name, s.Spec.ServiceName
	for _, claim := range s.Spec.VolumeClaimTemplates {
		source := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim.Name + "-" + name}}
		others := slices.DeleteFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == claim.Name })
		pod.Spec.Volumes = slices.Insert(others, 0, corev1.Volume{Name: claim.Name, VolumeSource: source})
	}
	return pod
}
