package steptest

import (
	"context"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

const defaultImage = "chain:v1"

// fakeWorkloads stands in for the validators' StatefulSet. It replaces a deleted pod immediately. It ignores changes to
// the StatefulSet, except that it records a switch to the OnDelete strategy ("pinning") in Fake.PinnedOrdinals.
type fakeWorkloads struct {
	workload.Workloads
	fake   *Fake
	layout roster.Layout
}

func (f *Fake) newPod(ordinal int, created time.Time) *corev1.Pod {
	f.podCount++
	createdAt := metav1.NewTime(created)
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Name: fmt.Sprint("validator-", ordinal), UID: types.UID(fmt.Sprint("pod-", f.podCount)), CreationTimestamp: createdAt,
		},
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "node", Image: defaultImage}}},
		Status: corev1.PodStatus{
			Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}},
			ContainerStatuses: []corev1.ContainerStatus{
				{Name: "node", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: createdAt}}},
			},
		},
	}
}

// MakeUnready makes the validator's pod run without being ready.
func (v *Validator) MakeUnready() { v.Pod.Status.Conditions = nil }

// Crash puts the validator's pod into a crash loop.
func (v *Validator) Crash() {
	v.MakeUnready()
	v.IsUnreachable = true
	v.Pod.Status.ContainerStatuses = []corev1.ContainerStatus{
		{Name: "node", RestartCount: 3, State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}},
	}
}

// List implements workload.Workloads.
func (w fakeWorkloads) List(context.Context) (*workload.NodeStates, error) {
	set := &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Replicas: new(int32(len(w.fake.Validators))), PodManagementPolicy: appsv1.ParallelPodManagement}}
	workloads := &workload.NodeStates{Layout: w.layout, SharedStatefulSet: set, ByOrdinal: map[int]workload.NodeState{}}
	w.fake.Change(func() {
		for ordinal, validator := range w.fake.Validators {
			snapshot := validator.NodeState
			snapshot.Pod = validator.Pod.DeepCopy()
			snapshot.IsOutdated = validator.Pod != nil && validator.PodRevision != validator.TemplateRevision // the pod lacks the current template
			workloads.ByOrdinal[ordinal] = snapshot
		}
	})
	return workloads, nil
}

// Apply implements workload.Workloads.
func (w fakeWorkloads) Apply(_ context.Context, plans []workload.Update, _ workload.WriteAuth) (map[int]string, error) {
	templates := map[int]string{}
	for _, change := range plans {
		templates[change.Ordinal] = change.BaseRevision
		if change.Strategy == workload.PinTemplate {
			w.fake.PinnedOrdinals = w.fake.PinnedOrdinals.Union(roster.Ordinals{change.Ordinal})
		}
	}
	return templates, nil
}

// Recreate implements workload.Workloads.
func (w fakeWorkloads) Recreate(ctx context.Context, pods []workload.Replacement, _ workload.WriteAuth) (err error) {
	for _, replacement := range pods {
		if replacement.Recheck == nil {
			continue
		}
		if err := replacement.Recheck(ctx); err != nil {
			return err
		}
	}
	f := w.fake
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, replacement := range pods {
		if f.BeforeDelete != nil {
			if err := f.BeforeDelete(replacement); err != nil {
				return err
			}
		}
		ordinal, _ := w.layout.Ordinal(replacement.Pod.Name)
		if replacement.KeepPinned {
			f.PinnedOrdinals = f.PinnedOrdinals.Union(roster.Ordinals{ordinal})
		}
		validator := f.Validators[ordinal]
		validator.Pod, validator.PodRevision = f.newPod(ordinal, time.Now()), replacement.Revision
		f.DeletedPods = append(f.DeletedPods, fmt.Sprint(ordinal, " ", replacement.Revision))
		if f.AfterRecreate != nil {
			f.AfterRecreate(validator)
		}
	}
	return nil
}

// DryRunRestart implements workload.Workloads.
func (w fakeWorkloads) DryRunRestart(context.Context, *corev1.Pod) error {
	return w.fake.RestartPermissionErr
}

// DryRunScale implements workload.Workloads.
func (fakeWorkloads) DryRunScale(context.Context, roster.Ordinals) error { return nil }

// RecordRestart adds an unfinished restart to a validator's entry in the status, as if an earlier run had replaced its
// pod 20 blocks before the test.
func (f *Fake) RecordRestart(ordinal int) *v1alpha1.Transition {
	revision := f.Validators[ordinal].PodRevision
	restart := &v1alpha1.Transition{
		Kind: v1alpha1.TransitionRestart, Height: StartHeight - 20, FromRevision: revision, ToRevision: revision,
		Pod: "earlier", ToKey: Address(ordinal),
	}
	network.EnsureRosterEntry(f.Network, ordinal).Transition = restart
	return restart
}
