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

const image = "chain:v1"

// fakeWorkloads stands in for the validators' StatefulSet. It replaces a deleted pod immediately. It ignores changes to
// the StatefulSet, except that it records a switch to the OnDelete strategy ("pinning") in Fake.PinnedOrdinals.
type fakeWorkloads struct {
	workload.Workloads
	f     *Fake
	order roster.Order
}

func (f *Fake) newPod(ordinal int, created time.Time) *corev1.Pod {
	f.pods++
	createdAt := metav1.NewTime(created)
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Name: fmt.Sprint("validator-", ordinal), UID: types.UID(fmt.Sprint("pod-", f.pods)), CreationTimestamp: createdAt,
		},
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "node", Image: image}}},
		Status: corev1.PodStatus{
			Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}},
			ContainerStatuses: []corev1.ContainerStatus{
				{Name: "node", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: createdAt}}},
			},
		},
	}
}

// MakeUnready makes the validator's pod run without being ready.
func (v *Validator) Unready() { v.Pod.Status.Conditions = nil }

// Crash puts the validator's pod into a crash loop.
func (v *Validator) Crash() {
	v.Unready()
	v.Down = true
	v.Pod.Status.ContainerStatuses = []corev1.ContainerStatus{
		{Name: "node", RestartCount: 3, State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}},
	}
}

// List implements workload.Workloads.
func (w fakeWorkloads) List(context.Context) (*workload.Units, error) {
	set := &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Replicas: new(int32(len(w.f.Validators))), PodManagementPolicy: appsv1.ParallelPodManagement}}
	workloads := &workload.Units{Order: w.order, Set: set, Each: map[int]workload.Unit{}}
	w.f.Change(func() {
		for ordinal, validator := range w.f.Validators {
			snapshot := validator.Unit
			snapshot.Pod = validator.Pod.DeepCopy()
			snapshot.Old = validator.Pod != nil && validator.Revision != validator.Template // the pod lacks the current template
			workloads.Each[ordinal] = snapshot
		}
	})
	return workloads, nil
}

// Apply implements workload.Workloads.
func (w fakeWorkloads) Apply(_ context.Context, plans []workload.SetPlan, _ workload.Change) (map[int]string, error) {
	templates := map[int]string{}
	for _, change := range plans {
		templates[change.Node] = change.Base
		if change.Strategy == workload.Pin {
			w.f.Pinned = w.f.Pinned.And(roster.Ordinals{change.Node})
		}
	}
	return templates, nil
}

// Recreate implements workload.Workloads.
func (w fakeWorkloads) Recreate(ctx context.Context, pods []workload.Replacement, _ workload.Change) (err error) {
	for _, replacement := range pods {
		if replacement.Recheck == nil {
			continue
		}
		if err := replacement.Recheck(ctx); err != nil {
			return err
		}
	}
	f := w.f
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, replacement := range pods {
		if f.Deleting != nil {
			if err := f.Deleting(replacement); err != nil {
				return err
			}
		}
		ordinal, _ := w.order.Ordinal(replacement.Pod.Name)
		if replacement.Pin {
			f.Pinned = f.Pinned.And(roster.Ordinals{ordinal})
		}
		validator := f.Validators[ordinal]
		validator.Pod, validator.Revision = f.newPod(ordinal, time.Now()), replacement.Revision
		f.Deleted = append(f.Deleted, fmt.Sprint(ordinal, " ", replacement.Revision))
		if f.Recreated != nil {
			f.Recreated(validator)
		}
	}
	return nil
}

// MayRestart implements workload.Workloads.
func (w fakeWorkloads) MayRestart(context.Context, *corev1.Pod) error { return w.f.Denied }

// MayRun implements workload.Workloads.
func (fakeWorkloads) MayRun(context.Context, roster.Ordinals) error { return nil }

// RecordRestart adds an unfinished restart to a validator's entry in the status, as if an earlier run had replaced its
// pod 20 blocks before the test.
func (f *Fake) Restarted(ordinal int) *v1alpha1.Transition {
	revision := f.Validators[ordinal].Revision
	restart := &v1alpha1.Transition{
		Kind: v1alpha1.TransitionRestart, Height: Height - 20, FromRevision: revision, ToRevision: revision,
		Pod: "earlier", ToKey: Address(ordinal),
	}
	network.Ensure(f.Network, ordinal).Transition = restart
	return restart
}
