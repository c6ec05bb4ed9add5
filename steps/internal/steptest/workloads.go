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

// fakeWorkloads replaces a deleted pod immediately. It ignores changes to a StatefulSet, except that it records the
// pinning of a revision in Fake.Pinned.
type fakeWorkloads struct {
	workload.Workloads
	f     *Fake
	order roster.Order
}

func (f *Fake) newPod(ordinal int, created time.Time) *corev1.Pod {
	f.pods++
	at := metav1.NewTime(created)
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("validator-", ordinal), UID: types.UID(fmt.Sprint("pod-", f.pods)), CreationTimestamp: at},
		Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "node", Image: image}}},
		Status: corev1.PodStatus{
			Conditions:        []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}},
			ContainerStatuses: []corev1.ContainerStatus{{Name: "node", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: at}}}},
		},
	}
}

// Unready makes the validator's pod run without being ready.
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
	u := &workload.Units{Order: w.order, Set: set, Each: map[int]workload.Unit{}}
	w.f.Change(func() {
		for o, v := range w.f.Validators {
			unit := v.Unit
			unit.Pod, unit.Old = v.Pod.DeepCopy(), v.Pod != nil && v.Revision != v.Template
			u.Each[o] = unit
		}
	})
	return u, nil
}

// Apply implements workload.Workloads.
func (w fakeWorkloads) Apply(_ context.Context, plans []workload.SetPlan, _ workload.Change) (map[int]string, error) {
	templates := map[int]string{}
	for _, p := range plans {
		templates[p.Node] = p.Base
		if p.Strategy == workload.Pin {
			w.f.Pinned = w.f.Pinned.And(roster.Ordinals{p.Node})
		}
	}
	return templates, nil
}

// Recreate implements workload.Workloads.
func (w fakeWorkloads) Recreate(ctx context.Context, pods []workload.Replacement, _ workload.Change) (err error) {
	for _, r := range pods {
		if r.Recheck == nil {
			continue
		}
		if err := r.Recheck(ctx); err != nil {
			return err
		}
	}
	f := w.f
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, r := range pods {
		if f.Deleting != nil {
			if err := f.Deleting(r); err != nil {
				return err
			}
		}
		o, _ := w.order.Ordinal(r.Pod.Name)
		if r.Pin {
			f.Pinned = f.Pinned.And(roster.Ordinals{o})
		}
		v := f.Validators[o]
		v.Pod, v.Revision = f.newPod(o, time.Now()), r.Revision
		f.Deleted = append(f.Deleted, fmt.Sprint(o, " ", r.Revision))
		if f.Recreated != nil {
			f.Recreated(v)
		}
	}
	return nil
}

// MayRestart implements workload.Workloads.
func (w fakeWorkloads) MayRestart(context.Context, *corev1.Pod) error { return w.f.Denied }

// MayRun implements workload.Workloads.
func (fakeWorkloads) MayRun(context.Context, roster.Ordinals) error { return nil }

// Restarted records a restart that has replaced an earlier pod of a validator.
func (f *Fake) Restarted(ordinal int) *v1alpha1.Transition {
	revision := f.Validators[ordinal].Revision
	t := &v1alpha1.Transition{Kind: v1alpha1.TransitionRestart, Height: Height - 20, FromRevision: revision, ToRevision: revision, Pod: "earlier", ToKey: Address(ordinal)}
	network.Ensure(f.Network, ordinal).Transition = t
	return t
}
