//go:build integration

package integration

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/rollcall-dev/rollcall/test/localnet"
)

// nodesOfPods lets the chain's nodes follow their pods, as a kubelet does: a new pod is a new
// process. One whose template says broken=yes never starts, and one with starved=yes runs only at
// times. It returns how many were away at once, at most.
func nodesOfPods(t *testing.T, w *world, n *localnet.Network, validators int) (most func() int32) {
	t.Helper()
	var away, worst atomic.Int32
	ctx, stop := context.WithCancel(context.Background())
	var all sync.WaitGroup
	t.Cleanup(func() { stop(); all.Wait() })
	for i := range validators {
		known := w.pod(t, i).UID
		all.Go(func() {
			var starvedSince time.Time
			for ctx.Err() == nil {
				time.Sleep(50 * time.Millisecond)
				if !starvedSince.IsZero() {
					n.Signal(i, starvation(time.Since(starvedSince), w.starvedPause))
				}
				p, err := w.Admin().CoreV1().Pods(w.NS).Get(ctx, w.podName(i), metav1.GetOptions{})
				if err != nil || p.UID == known {
					continue
				}
				known = p.UID
				if !starvedSince.IsZero() {
					n.Signal(i, syscall.SIGCONT)
					starvedSince = time.Time{}
				}
				if now := away.Add(1); now > worst.Load() {
					worst.Store(now)
				}
				if n.Running(i) {
					n.StopNode(i, syscall.SIGTERM)
				}
				if p.Annotations["broken"] == "yes" {
					continue
				}
				if p.Spec.Containers[0].Image == missingImage {
					w.patchStatus(ctx, p, `{"phase":"Pending","containerStatuses":[{"name":"node","image":"","imageID":"","ready":false,"restartCount":0,
						"state":{"waiting":{"reason":"ErrImagePull","message":"not found"}}}]}`)
					continue
				}
				n.UseVersion(i, versions[p.Spec.Containers[0].Image])
				n.StartNode(i)
				n.WaitSynced(i)
				away.Add(-1)
				if p.Annotations["starved"] == "yes" {
					starvedSince = time.Now()
				}
				w.patchStatus(ctx, p, `{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}`)
			}
		})
	}
	return worst.Load
}

// starvation returns the signal for a process that runs for one second, and is then stopped for a pause.
func starvation(age, pause time.Duration) syscall.Signal {
	if age%(time.Second+pause) < time.Second {
		return syscall.SIGCONT
	}
	return syscall.SIGSTOP
}

// patchStatus says what a kubelet would; a pod that is gone already needs none.
func (w *world) patchStatus(ctx context.Context, p *corev1.Pod, status string) {
	_, _ = w.Admin().CoreV1().Pods(w.NS).Patch(ctx, p.Name, types.StrategicMergePatchType, []byte(`{"status":`+status+`}`), metav1.PatchOptions{}, "status")
}

// missingImage is one that no registry has.
const missingImage = "chain:missing"

// versions are the upgrades that the program in an image is for.
var versions = map[string]string{"chain:v2": "v2", "chain:v3": "v2 v3", "chain:v3.1": "v2 v3"}

func (w *world) podName(ordinal int) string {
	if w.names != nil {
		return w.names[ordinal] + "-node-0"
	}
	return fmt.Sprintf("validator-%d", ordinal)
}

// pod returns a validator's pod. Kubernetes may be about to make it again.
func (w *world) pod(t *testing.T, ordinal int) (p *corev1.Pod) {
	t.Helper()
	require.Eventually(t, func() (there bool) {
		var err error
		p, err = w.Admin().CoreV1().Pods(w.NS).Get(t.Context(), w.podName(ordinal), metav1.GetOptions{})
		return err == nil
	}, time.Minute, 50*time.Millisecond, "pod %s", w.podName(ordinal))
	return p
}

// annotate changes the template of the validators' pods.
func (w *world) annotate(t *testing.T, key, value string) {
	t.Helper()
	_, err := w.Admin().AppsV1().StatefulSets(w.NS).Patch(t.Context(), "validator", types.MergePatchType,
		fmt.Appendf(nil, `{"spec":{"template":{"metadata":{"annotations":{%q:%q}}}}}`, key, value), metav1.PatchOptions{})
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		s, err := w.Admin().AppsV1().StatefulSets(w.NS).Get(t.Context(), "validator", metav1.GetOptions{})
		return err == nil && s.Status.ObservedGeneration == s.Generation
	}, time.Minute, 50*time.Millisecond)
}

// pods are the UIDs of the validators' pods.
func (w *world) pods(t *testing.T, validators int) (uids []types.UID) {
	t.Helper()
	for i := range validators {
		uids = append(uids, w.pod(t, i).UID)
	}
	return uids
}

func changed(before, after []types.UID) (n int) {
	for i := range before {
		if before[i] != after[i] {
			n++
		}
	}
	return n
}

// Real nodes restart with their pods; Kubernetes' own controller makes these.
func TestRoll(t *testing.T) {
	t.Parallel()
	w, n, g := onChain(t, localnet.Options{SignedBlocksWindow: 2000}, nil) // blocks are short, and a rollback needs time
	n.WaitHeight(0, 12)
	away := nodesOfPods(t, w, n, 4)
	roll := map[string]string{"OPERATION": "roll"}

	t.Run("the next one goes only when the last one signs again", func(t *testing.T) {
		before := w.pods(t, 4)
		e := w.must(t, "run", "all", roll)
		require.Contains(t, e.stdout, "Plan: roll 4 validators")
		require.Equal(t, 4, changed(before, w.pods(t, 4)))
		require.EqualValues(t, 1, away(), "never two at once")
		require.Zero(t, g.sent.Load())
		require.EqualValues(t, 4, w.network(t).Status.Signing)
		w.requireFreeLock(t)
	})

	t.Run("one that is named", func(t *testing.T) {
		before := w.pods(t, 4)
		w.must(t, "run", "one", map[string]string{"OPERATION": "roll", "NAMES": "validator-1"})
		after := w.pods(t, 4)
		require.Equal(t, 1, changed(before, after))
		require.NotEqual(t, before[1], after[1])
	})

	t.Run("refused before a pod goes", func(t *testing.T) {
		before := w.pods(t, 4)
		e := w.run(t, "run", "typo", map[string]string{"OPERATION": "roll", "NAMES": "validator2"})
		e.is(t, 2, `unknown validator "validator2"`)

		owner := map[string]string{"RUN_KIND": "Pod", "RUN_NAME": "validator-0"}
		w.must(t, "acquire-lock", string(before[0]), owner)
		e = w.run(t, "run", "second", roll)
		e.is(t, 3)
		w.must(t, "release-lock", string(before[0]), owner)
		require.Zero(t, changed(before, w.pods(t, 4)))
	})

	t.Run("a run that has lost its lock restarts nobody else", func(t *testing.T) {
		before := w.pods(t, 4)
		p := w.start(t, "run", "fenced", roll)
		p.awaitRestarts(t, 1)
		w.must(t, "force-unlock", "person", map[string]string{"LOCK_ID": fmt.Sprintf("demo-%d", w.network(t).Status.Token), "REASON": "a test"})
		e := p.wait(t)
		e.is(t, 4)
		require.Less(t, changed(before, w.pods(t, 4)), 4)
		w.must(t, "run", "next", roll)
		require.Equal(t, 4, changed(before, w.pods(t, 4)))
	})

	t.Run("a run that follows a killed one leaves out who is done", func(t *testing.T) {
		before := w.pods(t, 4)
		p := w.start(t, "run", "killed", roll)
		p.awaitRestarts(t, 2)
		p.kill(t)
		middle := w.pods(t, 4)
		w.must(t, "run", "killed", roll)
		after := w.pods(t, 4)
		require.Equal(t, 4, changed(before, after))
		require.LessOrEqual(t, changed(middle, after), 3)
	})

	t.Run("reconcile finishes what a run has left that died, and restarts nobody else", func(t *testing.T) {
		look := w.reconciler(t)
		for names, restarts := range map[string]int{"": 4, "validator-2,validator-1": 2} {
			before := w.pods(t, 4)
			p := w.start(t, "run", "dead"+names, map[string]string{"OPERATION": "roll", "NAMES": names, "RUN_KIND": "Pod", "RUN_NAME": "gone"})
			p.awaitRestarts(t, 2)
			p.kill(t)
			middle := w.pods(t, 4)
			e := look(nil)
			require.Equal(t, "repaired", e.message.Outputs["outcome"], e.log)
			require.Regexp(t, `RunDied +Pod gone +roll by tester ended unexpectedly in step roll`, e.stdout)
			after := w.pods(t, 4)
			require.Equal(t, restarts, changed(before, after))
			require.Less(t, changed(middle, after), restarts, "who was done is left alone")
			op := w.network(t).Status.LastOperation
			require.Equal(t, "roll", op.Type)
			require.EqualValues(t, "Succeeded", op.Phase)
			w.requireFreeLock(t)
		}
	})

	t.Run("a new template waits for the roll, and comes to each", func(t *testing.T) {
		before := w.pods(t, 4)
		w.annotate(t, "version", "2")
		require.Zero(t, changed(before, w.pods(t, 4)), "Kubernetes restarts nobody by itself")
		e := w.must(t, "run", "template", roll)
		require.Contains(t, e.stdout, "new template")
		for i := range 4 {
			require.Equal(t, "2", w.pod(t, i).Annotations["version"])
		}
	})

	t.Run("one that doesn't sign with the new template gets the old one back", func(t *testing.T) {
		w.annotate(t, "broken", "yes")
		before := w.pods(t, 4)
		e := w.run(t, "run", "broken", map[string]string{"OPERATION": "roll", "READY_TIMEOUT": "30s"})
		e.is(t, 6, "did not sign with the new pod template and was rolled back")
		require.Equal(t, 1, changed(before, w.pods(t, 4)), "the others are untouched")
		for i := range 4 {
			require.Empty(t, w.pod(t, i).Annotations["broken"])
		}
		w.annotate(t, "broken", "no")
	})

	t.Run("nobody who signs goes while another one is silent", func(t *testing.T) {
		n.StopNode(2, syscall.SIGTERM)
		n.WaitHeight(0, n.Height(0)+5)
		before := w.pods(t, 4)
		e := w.run(t, "run", "silent", map[string]string{"OPERATION": "roll", "NAMES": "validator-0", "SETTLE_TIMEOUT": "3s"})
		e.is(t, 5)
		require.Contains(t, e.log, "validator-2")
		require.Zero(t, changed(before, w.pods(t, 4)))
		w.must(t, "run", "mend", map[string]string{"OPERATION": "roll", "NAMES": "validator-2"})
		require.EqualValues(t, 4, w.network(t).Status.Signing)
	})

	t.Run("reconcile brings a template that waits, where the network says so", func(t *testing.T) {
		w.annotate(t, "version", "3")
		look := w.reconciler(t)
		before := w.pods(t, 4)
		e := look(nil)
		require.Equal(t, "reported", e.message.Outputs["outcome"], e.log)
		require.Regexp(t, `TemplateWaits +StatefulSet validator +has a new pod template that is pending for 4 pods`, e.stdout)
		require.Zero(t, changed(before, w.pods(t, 4)))

		w.patchNetwork(t, `{"spec":{"drift":{"roll":true}}}`)
		e = look(nil)
		require.Equal(t, "repaired", e.message.Outputs["outcome"], e.log)
		for i := range 4 {
			require.Equal(t, "3", w.pod(t, i).Annotations["version"])
		}
	})

	t.Run("one that has failed isn't tried again by itself", func(t *testing.T) {
		w.annotate(t, "broken", "yes")
		look := w.reconciler(t)
		e := look(map[string]string{"READY_TIMEOUT": "30s"})
		e.is(t, 6)
		before := w.pods(t, 4)
		e = look(nil)
		e.is(t, 0, "a roll of this template failed")
		require.Zero(t, changed(before, w.pods(t, 4)))
		w.annotate(t, "broken", "no")
		w.annotate(t, "version", "4")
		require.Equal(t, "repaired", look(nil).message.Outputs["outcome"])
	})

	t.Run("node drains wait while a run is at work", func(t *testing.T) {
		budgets := w.Admin().PolicyV1().PodDisruptionBudgets(w.NS)
		own, err := budgets.Create(t.Context(), &policyv1.PodDisruptionBudget{ObjectMeta: metav1.ObjectMeta{Name: "validator"}, Spec: policyv1.PodDisruptionBudgetSpec{
			MinAvailable: new(intstr.FromInt32(3)), Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "validator"}},
		}}, metav1.CreateOptions{})
		require.NoError(t, err)
		look := w.reconciler(t)
		look(nil) // so that there is nothing left to repair
		p := w.pod(t, 0)
		run := map[string]string{"RUN_KIND": "Pod", "RUN_NAME": p.Name}
		w.must(t, "acquire-lock", string(p.UID), run)
		require.Equal(t, "busy", look(nil).message.Outputs["outcome"])
		closed, err := budgets.Get(t.Context(), "validator", metav1.GetOptions{})
		require.NoError(t, err)
		require.Nil(t, closed.Spec.MinAvailable)
		require.Contains(t, closed.Annotations["rollcall.dev/held"], "a run is in progress")

		w.must(t, "release-lock", string(p.UID), run)
		e := look(nil)
		e.is(t, 0)
		open, err := budgets.Get(t.Context(), "validator", metav1.GetOptions{})
		require.NoError(t, err)
		require.Equal(t, own.Spec, open.Spec, "%v", open.Annotations)
		require.Empty(t, open.Annotations)
	})
}

// reconciler returns a way to run reconcile with its own account.
func (w *world) reconciler(t *testing.T) func(env map[string]string) ending {
	t.Helper()
	if _, err := w.Admin().CoreV1().ServiceAccounts(w.NS).Get(t.Context(), "rollcall-reconcile", metav1.GetOptions{}); err != nil {
		w.grant(t, "components/cronjob")
	}
	account, looks := w.login(t, "rollcall-reconcile"), 0
	return func(env map[string]string) ending {
		all := map[string]string{"RUN_NAME": "reconcile"} // of no kind: a Job that isn't there would count as over
		maps.Copy(all, env)
		looks++
		return w.startAs(t, account, "reconcile", fmt.Sprintf("%s %d", t.Name(), looks), all).wait(t)
	}
}

// awaitRestarts waits until a run has begun to restart so many validators.
func (p *process) awaitRestarts(t *testing.T, count int) {
	t.Helper()
	p.until(t, "restarts", func() bool { return strings.Count(p.err.String(), "restarting validator-") >= count })
}
