//go:build integration

package workload_test

import (
	"context"
	"errors"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

func TestMain(m *testing.M) { os.Exit(kubetest.Main(m)) }

// site is a namespace with a StatefulSet named validator of two replicas.
type site struct{ kubetest.Site }

func newSite(t *testing.T) site {
	t.Helper()
	s := site{kubetest.NewSite(t)}
	s.createStatefulSet(t, "validator", appsv1.ParallelPodManagement)
	s.settled(t, 2)
	return s
}

func (s site) createStatefulSet(t *testing.T, name string, policy appsv1.PodManagementPolicyType) {
	t.Helper()
	s.CreateStatefulSet(t, name, 2, map[string]string{"app": "validator"}, func(set *appsv1.StatefulSetSpec) { set.PodManagementPolicy = policy })
}

func (s site) workload(t *testing.T, agent string, edit ...func(*rest.Config)) *workload.SingleStatefulSet {
	t.Helper()
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload.StatefulSet = "validator"
	return workload.NewSingle(s.Clients(t, agent, edit...), roster.LayoutOf(n))
}

// settled waits until the StatefulSet's controller has seen to n replicas, and writes
// nothing more by itself.
func (s site) settled(t *testing.T, n int32) *appsv1.StatefulSet {
	t.Helper()
	var set *appsv1.StatefulSet
	require.Eventually(t, func() bool {
		set = s.StatefulSet(t, "validator")
		return set.Status.ObservedGeneration == set.Generation && set.Status.UpdatedReplicas == n
	}, time.Minute, 50*time.Millisecond, "%d replicas", n)
	return set
}

func allowed(context.Context) error { return nil }

func TestScaleCarriesTheToken(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	agent := "scaler-" + s.NS
	w := s.workload(t, agent)
	since := time.Now()
	changed, err := w.Scale(t.Context(), 3, 7, allowed)
	require.NoError(t, err)
	require.True(t, changed)
	set := s.settled(t, 3)
	require.Equal(t, 3, workload.Replicas(set))
	require.Equal(t, "7", set.Annotations[workload.TokenAnnotation])

	changed, err = w.Scale(t.Context(), 3, 8, func(context.Context) error { return errors.New("must not be asked") })
	require.NoError(t, err)
	require.False(t, changed)
	require.Equal(t, set.ResourceVersion, s.StatefulSet(t, "validator").ResourceVersion, "nothing to change, nothing written")
	var verbs []string
	for _, r := range s.Requests(t, since, func(e kubetest.AuditEvent) bool { return e.UserAgent == agent }) {
		verbs = append(verbs, r.Verb)
	}
	// A patch that meets the controller's own write is tried again on what it left.
	require.Regexp(t, `^(get patch )+get$`, strings.Join(verbs, " "))
}

func TestScaleByAnOlderTokenIsRefused(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	w := s.workload(t, "x")
	_, err := w.Scale(t.Context(), 3, 8, allowed)
	require.NoError(t, err)
	for _, replicas := range []int{3, 4} {
		_, err = w.Scale(t.Context(), replicas, 7, allowed)
		require.Equal(t, fault.LockLost, fault.CodeOf(err), "%v", err)
		require.ErrorContains(t, err, "a newer run with token 8 has changed it; this run has token 7")
	}
	require.Equal(t, 3, workload.Replicas(s.StatefulSet(t, "validator")))
}

func TestScaleAsksForTheLockRightBeforeTheWrite(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	lost := fault.New(fault.LockLost, "taken over")
	var order []string
	w := s.workload(t, "x", kubetest.Before(http.MethodPatch, func() { order = append(order, "write") }))
	changed, err := w.Scale(t.Context(), 3, 7, func(context.Context) error { return lost })
	require.ErrorIs(t, err, lost)
	require.False(t, changed)
	require.Empty(t, order, "nothing is written without the lock")
	require.Equal(t, 2, workload.Replicas(s.StatefulSet(t, "validator")))

	changed, err = w.Scale(t.Context(), 3, 7, func(context.Context) error { order = append(order, "check"); return nil })
	require.NoError(t, err)
	require.True(t, changed)
	require.Equal(t, []string{"check", "write"}, order)
}

func TestScaleRetriesAfterAConflict(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	checks := 0
	w := s.workload(t, "x", kubetest.Before(http.MethodPatch, sync.OnceFunc(func() {
		_, err := s.Admin().AppsV1().StatefulSets(s.NS).Patch(context.WithoutCancel(t.Context()), "validator", types.MergePatchType,
			[]byte(`{"metadata":{"annotations":{"someone":"else"}}}`), metav1.PatchOptions{})
		require.NoError(t, err)
	})))
	changed, err := w.Scale(t.Context(), 3, 7, func(context.Context) error { checks++; return nil })
	require.NoError(t, err)
	require.True(t, changed)
	// The StatefulSet's own controller may get between once more.
	require.GreaterOrEqual(t, checks, 2, "the lock is proven for every try")
	set := s.StatefulSet(t, "validator")
	require.Equal(t, "else", set.Annotations["someone"])
	require.Equal(t, "7", set.Annotations[workload.TokenAnnotation])
}

func TestScaleIsFencedByANewerRunBetweenReadAndWrite(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	newer := s.workload(t, "newer")
	w := s.workload(t, "x", kubetest.Before(http.MethodPatch, sync.OnceFunc(func() {
		_, err := newer.Scale(context.WithoutCancel(t.Context()), 5, 8, allowed)
		require.NoError(t, err)
	})))
	_, err := w.Scale(t.Context(), 3, 7, allowed)
	require.Equal(t, fault.LockLost, fault.CodeOf(err), "%v", err)
	require.Equal(t, 5, workload.Replicas(s.StatefulSet(t, "validator")))
}

func TestPodsAreTheStatefulSetsOwn(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	_, err := s.Admin().CoreV1().Pods(s.NS).Create(t.Context(), &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: "validator-9", Labels: map[string]string{"app": "validator"}},
		Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "node", Image: "none"}}},
	}, metav1.CreateOptions{})
	require.NoError(t, err, "a pod that only looks like one of them")
	w := s.workload(t, "x")
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		set, err := w.Get(t.Context())
		require.NoError(c, err)
		pods, err := w.Pods(t.Context(), set)
		require.NoError(c, err)
		require.Len(c, pods, 2)
		require.Equal(c, "validator-0", pods[0].Name)
		require.Equal(c, "validator-1", pods[1].Name)
	}, time.Minute, 100*time.Millisecond)
}

func TestAMissingStatefulSetIsNamed(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload.StatefulSet = "elsewhere"
	_, err := workload.NewSingle(s.Clients(t, "finder"), roster.LayoutOf(n)).Get(t.Context())
	require.Equal(t, fault.Config, fault.CodeOf(err))
	require.ErrorContains(t, err, "StatefulSet "+s.NS+"/elsewhere does not exist; set spec.workload.statefulSet")
}

func TestWhatKeepsAPodsVolumesIsInItsEvents(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "validator-4", Namespace: s.NS, UID: "4"}}
	note := func(name string, uid types.UID, kind, reason, message string, at time.Time) {
		_, err := s.Admin().CoreV1().Events(s.NS).Create(t.Context(), &corev1.Event{
			ObjectMeta:     metav1.ObjectMeta{Name: name},
			InvolvedObject: corev1.ObjectReference{Kind: "Pod", Namespace: s.NS, Name: p.Name, UID: uid},
			Type:           kind, Reason: reason, Message: message, LastTimestamp: metav1.NewTime(at),
		}, metav1.CreateOptions{})
		require.NoError(t, err)
	}
	c, now := s.Clients(t, "preparing"), time.Now()
	require.Empty(t, workload.DiagnoseFromEvents(t.Context(), c, p))
	note("past", "4", corev1.EventTypeWarning, "FailedScheduling", `persistentvolumeclaim "data-validator-4" not found`, now.Add(-time.Hour))
	require.Empty(t, workload.DiagnoseFromEvents(t.Context(), c, p), "it has a node now")
	note("a", "4", corev1.EventTypeWarning, "FailedAttachVolume", "Multi-Attach error for volume", now.Add(-time.Minute))
	note("b", "4", corev1.EventTypeNormal, "Scheduled", "assigned", now)
	note("c", "another", corev1.EventTypeWarning, "FailedMount", "of the pod before it", now)
	require.Equal(t, workload.Diagnosis{Text: "pod validator-4 has not started: FailedAttachVolume: Multi-Attach error for volume", Persistence: workload.ProblemTemporary}, workload.DiagnoseFromEvents(t.Context(), c, p))
	note("d", "4", corev1.EventTypeWarning, "FailedMount", `MountVolume.SetUp failed for volume "keys" : secret "k" not found`, now)
	require.Equal(t, workload.ProblemPermanent, workload.DiagnoseFromEvents(t.Context(), c, p).Persistence)
}

func TestANewImageComesToNoPodByItself(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	w := s.workload(t, "imager")
	c := workload.WriteAuth{Token: 7, CheckLock: allowed}
	require.NoError(t, write(t.Context(), w, c, workload.Update{Strategy: workload.PauseRollout}))
	_, err := s.Admin().AppsV1().StatefulSets(s.NS).Patch(t.Context(), "validator", types.StrategicMergePatchType, []byte(`{"spec":{"template":{"spec":{
		"initContainers":[{"name":"first","image":"none"}],
		"containers":[{"name":"node","env":[{"name":"A","value":"1"}]},{"name":"beside","image":"other"}]}}}}`), metav1.PatchOptions{})
	require.NoError(t, err)
	pods := func() (uids []types.UID) {
		all, err := w.Pods(t.Context(), s.StatefulSet(t, "validator"))
		require.NoError(t, err)
		require.Len(t, all, 2)
		return append(uids, all[0].UID, all[1].UID)
	}
	before := pods()

	require.NoError(t, write(t.Context(), w, c, workload.Update{Image: "chain:2"}))
	image, err := w.TemplateImage(t.Context(), 0)
	require.NoError(t, err)
	require.Equal(t, "chain:2", image)
	pod := s.StatefulSet(t, "validator").Spec.Template.Spec
	require.Equal(t, "chain:2", pod.InitContainers[0].Image, "the same program prepares the volume")
	require.Equal(t, "other", pod.Containers[1].Image)
	require.Equal(t, []corev1.EnvVar{{Name: "A", Value: "1"}}, pod.Containers[0].Env)
	require.Equal(t, before, pods())

	err = write(t.Context(), w, workload.WriteAuth{Token: 6, CheckLock: allowed}, workload.Update{Image: "chain:3"})
	require.Equal(t, fault.LockLost, fault.CodeOf(err), "%v", err)
}

// kubelet says of each pod that it is ready, until the test ends.
func (s site) kubelet(t *testing.T) {
	t.Helper()
	var done sync.WaitGroup
	ctx, stop := context.WithCancel(context.Background())
	t.Cleanup(func() { stop(); done.Wait() })
	pods := s.Admin().CoreV1().Pods(s.NS)
	done.Go(func() {
		for ctx.Err() == nil {
			if all, err := pods.List(ctx, metav1.ListOptions{}); err == nil {
				for _, p := range all.Items {
					if !workload.IsReady(&p) { // a pod that is gone by now needs no word
						_, _ = pods.Patch(ctx, p.Name, types.StrategicMergePatchType, []byte(`{"status":{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}}`), metav1.PatchOptions{}, "status")
					}
				}
			}
			time.Sleep(50 * time.Millisecond)
		}
	})
}

// template changes the template, and waits until the controller has seen it.
func (s site) template(t *testing.T, version string) {
	t.Helper()
	_, err := s.Admin().AppsV1().StatefulSets(s.NS).Patch(t.Context(), "validator", types.MergePatchType,
		[]byte(`{"spec":{"template":{"metadata":{"annotations":{"version":"`+version+`"}}}}}`), metav1.PatchOptions{})
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		set := s.StatefulSet(t, "validator")
		return set.Status.ObservedGeneration == set.Generation
	}, time.Minute, 50*time.Millisecond)
}

// versions are those of the pods' templates, once both are there and ready.
func (s site) versions(t *testing.T) (all [2]string) {
	t.Helper()
	require.Eventually(t, func() bool {
		for i := range all {
			p, err := s.Admin().CoreV1().Pods(s.NS).Get(t.Context(), roster.PodName("validator", i), metav1.GetOptions{})
			if err != nil || p.DeletionTimestamp != nil || !workload.IsReady(p) {
				return false
			}
			all[i] = p.Annotations["version"]
		}
		return true
	}, time.Minute, 50*time.Millisecond, "two ready pods")
	return all
}

// What a roll relies on, by Kubernetes' own controller.
func TestWhichTemplateARestartedPodGets(t *testing.T) {
	t.Parallel()
	for _, policy := range []appsv1.PodManagementPolicyType{appsv1.ParallelPodManagement, appsv1.OrderedReadyPodManagement} {
		t.Run(string(policy), func(t *testing.T) {
			t.Parallel()
			s := site{kubetest.NewSite(t)}
			s.kubelet(t)
			s.createStatefulSet(t, "validator", policy)
			s.settled(t, 2)
			w, c := s.workload(t, "roller"), workload.WriteAuth{Token: 7, CheckLock: allowed}
			restart := func(w *workload.SingleStatefulSet, ordinal int, fresh bool, c workload.WriteAuth) error {
				p, err := s.Admin().CoreV1().Pods(s.NS).Get(t.Context(), roster.PodName("validator", ordinal), metav1.GetOptions{})
				require.NoError(t, err)
				set := s.StatefulSet(t, "validator")
				revision := set.Status.CurrentRevision
				if fresh {
					revision = set.Status.UpdateRevision
				}
				return w.Recreate(t.Context(), []workload.Replacement{{Pod: p, Revision: revision}}, c)
			}
			require.NoError(t, write(t.Context(), w, c, workload.Update{Strategy: workload.PauseRollout}))
			s.template(t, "2")
			require.Equal(t, [2]string{"", ""}, s.versions(t), "parked, nobody moves")

			require.NoError(t, restart(w, 1, false, c))
			require.Equal(t, [2]string{"", ""}, s.versions(t), "a pod that ends comes back old")

			require.Equal(t, fault.LockLost, fault.CodeOf(restart(w, 0, true, workload.WriteAuth{Token: 6, CheckLock: allowed})))
			require.Equal(t, [2]string{"", ""}, s.versions(t), "an older run restarts nobody")

			meddler := kubetest.Before(http.MethodDelete, func() {
				require.NoError(t, write(context.Background(), w, c, workload.Update{Strategy: workload.PauseRollout}))
			})
			require.NoError(t, restart(s.workload(t, "meddled", meddler), 0, true, c))
			require.Equal(t, [2]string{"", ""}, s.versions(t), "somebody parked it again too early")

			require.NoError(t, restart(w, 0, true, c))
			require.Equal(t, [2]string{"2", ""}, s.versions(t), "the one that was restarted, and no other")
			require.NoError(t, restart(w, 0, false, c))
			require.Equal(t, [2]string{"", ""}, s.versions(t), "put back")

			require.NoError(t, restart(w, 0, true, c))
			require.NoError(t, restart(w, 1, true, c))
			require.Equal(t, [2]string{"2", "2"}, s.versions(t))
			require.Eventually(t, func() bool {
				set := s.StatefulSet(t, "validator")
				return set.Status.CurrentRevision == set.Status.UpdateRevision
			}, time.Minute, 50*time.Millisecond)
			require.NoError(t, restart(w, 1, false, c))
			require.Equal(t, [2]string{"2", "2"}, s.versions(t), "once all have the new one, the old one is forgotten")
		})
	}
}
