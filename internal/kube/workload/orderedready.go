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

// Under podManagementPolicy OrderedReady, the StatefulSet controller creates a pod only when all pods with lower
// ordinals are ready. That can deadlock a halted chain. Suppose that validator-0 becomes ready only when it sees new
// blocks. There are no blocks until validator-1 runs too, but the controller does not create validator-1 until
// validator-0 is ready. The pods also start one after another, so their startup times add up.
//
// The policy is immutable, so Rollcall creates the blocked pods itself. The controller adopts any pod with the right
// name and owner, and the API server keeps the name unique.

// startsPodsSequentially reports whether a StatefulSet's controller starts one pod at a time.
func startsPodsSequentially(set *appsv1.StatefulSet) bool {
	return set != nil && Replicas(set) > 1 && set.Spec.PodManagementPolicy != appsv1.ParallelPodManagement
}

// BlockedByOrderedReady returns the validators whose missing pods the controller does not create yet, because it waits
// for a lower pod.
func (u *NodeStates) BlockedByOrderedReady() (blocked roster.Ordinals) {
	if !startsPodsSequentially(u.SharedStatefulSet) || u.SharedStatefulSet.DeletionTimestamp != nil || u.HasUnobservedChange() {
		return nil
	}
	controllerWaits := false
	for _, ordinal := range u.ExpectedValidators() {
		pod := u.ByOrdinal[ordinal].Pod
		if pod == nil && controllerWaits {
			blocked = append(blocked, ordinal)
		}
		controllerWaits = controllerWaits || !IsReady(pod) || u.SharedStatefulSet.Spec.MinReadySeconds > 0
	}
	return blocked
}

// IsScaleDownBlocked reports whether the controller has not deleted a pod above the replica count, because a lower pod
// is not ready.
func (u *NodeStates) IsScaleDownBlocked(ordinal int) bool {
	state := u.ByOrdinal[ordinal]
	orderedReady := u.SharedStatefulSet != nil && u.SharedStatefulSet.Spec.PodManagementPolicy != appsv1.ParallelPodManagement
	if !orderedReady || state.ExpectsPod || state.Pod == nil {
		return false
	}
	return state.Pod.DeletionTimestamp == nil && slices.ContainsFunc(u.ExpectedValidators(), func(o int) bool { return !IsReady(u.ByOrdinal[o].Pod) })
}

// CreateBlockedPods creates the pods of NodeStates.BlockedByOrderedReady, with the revisions that the controller would
// use.
func CreateBlockedPods(ctx context.Context, clients *kube.Clients, states *NodeStates, auth WriteAuth) error {
	// First handle the nodes that are not in the validators' shared StatefulSet. Several of them, such as sentries, may
	// share another StatefulSet, whose pods can be blocked in the same way.
	for _, ordinal := range states.Layout.NamedNodes() {
		if state := states.ByOrdinal[ordinal]; state.ExpectsPod && state.Pod == nil && states.SharesStatefulSet(ordinal) {
			if err := (&statefulSet{clients.ForCluster(state.Cluster), states.Layout.StatefulSetName(ordinal)}).createBlockedPods(ctx, auth); err != nil {
				return err
			}
		}
	}
	for _, ordinal := range states.BlockedByOrderedReady() {
		template, revision := states.SharedStatefulSet.Spec.Template, states.ByOrdinal[ordinal].NextPodRevision
		if revision != states.ByOrdinal[ordinal].TemplateRevision {
			var err error
			if template, err = RevisionTemplate(ctx, clients.ForCluster(states.ByOrdinal[ordinal].Cluster), revision); err != nil {
				return err
			}
		}
		if err := auth.CheckLock(ctx); err != nil {
			return err
		}
		if err := createPod(ctx, clients.ForCluster(states.ByOrdinal[ordinal].Cluster), states.SharedStatefulSet,
			buildStatefulSetPod(states.SharedStatefulSet, &template, revision, ordinal), nil); err != nil {
			return err
		}
	}
	return nil
}

// createBlockedPods reads the StatefulSet and its pods, and calls CreateBlockedPods for them.
func (w *statefulSet) createBlockedPods(ctx context.Context, auth WriteAuth) error {
	set, err := w.Get(ctx)
	if err != nil || !startsPodsSequentially(set) {
		return err
	}
	u, err := (&SingleStatefulSet{statefulSet: *w}).List(ctx)
	if err != nil {
		return err
	}
	return CreateBlockedPods(ctx, w.clients, u, auth)
}

// DryRunCreateBlockedPods returns an error if CreateBlockedPods could become necessary, and the API server would not
// let Rollcall create the pods.
func DryRunCreateBlockedPods(ctx context.Context, clients *kube.Clients, states *NodeStates) error {
	if !startsPodsSequentially(states.SharedStatefulSet) {
		return nil
	}
	set := states.SharedStatefulSet
	pod := buildStatefulSetPod(set, &set.Spec.Template, set.Status.UpdateRevision, firstOrdinal(set))
	return createPod(ctx, clients.ForCluster(states.Layout.Cluster(0)), set, pod, []string{metav1.DryRunAll})
}

func createPod(ctx context.Context, clients *kube.Clients, set *appsv1.StatefulSet, pod *corev1.Pod, dryRun []string) error {
	_, err := clients.Kube.CoreV1().Pods(clients.Namespace).Create(ctx, pod, metav1.CreateOptions{
		FieldManager: fieldmanager.RollcallName, DryRun: dryRun,
	})
	switch {
	// In a dry run, an exceeded quota is no error. The old pod still exists during the dry run, so the quota counts
	// both pods. The real pod is created only after the old pod is gone.
	case apierrors.IsAlreadyExists(err),
		dryRun != nil && apierrors.IsForbidden(err) && strings.Contains(err.Error(), "exceeded quota"):
		return nil
	case apierrors.IsForbidden(err):
		return fault.New(fault.Config, "StatefulSet %s starts its pods sequentially, and Rollcall may not create them to start them together", set.Name).
			Because("%w", err).
			WithAdvice("run: %s; if an admission policy rejects the pod, recreate the StatefulSet with podManagementPolicy: Parallel after kubectl delete --cascade=orphan",
				remedy.ApplyRBAC())
	}
	return kube.WrapAPIError(err, "create", "pods", clients.Namespace, pod.Name)
}

// buildStatefulSetPod returns a StatefulSet's pod with the identity and the claims that the controller gives it.
func buildStatefulSetPod(set *appsv1.StatefulSet, template *corev1.PodTemplateSpec, revision string, ordinal int) *corev1.Pod {
	t, name := template.DeepCopy(), roster.PodName(set.Name, ordinal)
	pod := &corev1.Pod{Spec: t.Spec, ObjectMeta: metav1.ObjectMeta{
		Name: name, GenerateName: set.Name + "-", Labels: t.Labels, Annotations: t.Annotations, Finalizers: t.Finalizers,
		// Unlike the controller, omit blockOwnerDeletion, which would need a permission for the StatefulSet's
		// finalizers.
		OwnerReferences: []metav1.OwnerReference{
			{APIVersion: "apps/v1", Kind: "StatefulSet", Name: set.Name, UID: set.UID, Controller: new(true)},
		},
	}}
	metav1.SetMetaDataLabel(&pod.ObjectMeta, appsv1.StatefulSetPodNameLabel, name)
	metav1.SetMetaDataLabel(&pod.ObjectMeta, appsv1.PodIndexLabel, strconv.Itoa(ordinal))
	metav1.SetMetaDataLabel(&pod.ObjectMeta, appsv1.ControllerRevisionHashLabelKey, revision)
	pod.Spec.Hostname, pod.Spec.Subdomain = name, set.Spec.ServiceName
	for _, claim := range set.Spec.VolumeClaimTemplates {
		source := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim.Name + "-" + name}}
		others := slices.DeleteFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == claim.Name })
		pod.Spec.Volumes = slices.Insert(others, 0, corev1.Volume{Name: claim.Name, VolumeSource: source})
	}
	return pod
}
