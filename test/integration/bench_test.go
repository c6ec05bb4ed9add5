//go:build integration && bench

package integration

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"math"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/test/bench"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// TestBench measures one after the other: nothing may share the processors.
func TestBench(t *testing.T) {
	require.NotEmpty(t, os.Getenv(programVariable), "%s names the program to measure", programVariable)
	t.Run("program", benchProgram)
	t.Run("lock", benchLock)
	t.Run("reconcile", benchReconcile)
	t.Run("proof", benchProof)
	t.Run("board", benchBoard)
	t.Run("metrics", benchMetrics)
}

// benchProof counts the blocks that a stake's proof waits for, on chains of another pace.
func benchProof(t *testing.T) {
	for _, pace := range []time.Duration{time.Second, time.Minute} {
		t.Run(pace.String(), func(t *testing.T) {
			blocks := proveOne(t, pace)
			bench.Report(t, bench.AtMost(fmt.Sprintf("blocks for a proof over the fewest, a block every %.0f s", pace.Seconds()), bench.Time,
				float64(blocks)/bestProof, 1.3, "", fmt.Sprintf("%d of %d blocks", blocks, bestProof)))
		})
	}
}

// peak follows a process and returns its most memory at a time, in MiB. What the
// kernel tells at its end includes the memory of the process that started it.
func (p *process) peak() float64 {
	most := 0.0
	for {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid))
		if _, rest, ok := strings.Cut(string(status), "VmHWM:"); ok {
			kib, _ := strconv.ParseFloat(strings.Fields(rest)[0], 64)
			most = max(most, kib/1024)
		}
		select {
		case <-p.done:
			return most
		case <-time.After(2 * time.Millisecond):
		}
	}
}

// benchProgram starts a step with a configuration that can't be right.
func benchProgram(t *testing.T) {
	const starts = 21
	var took []time.Duration
	for range starts {
		c := exec.CommandContext(t.Context(), os.Getenv(programVariable), "stake")
		c.Env = []string{"ROLLCALL_VALIDATORS=x"}
		begun := time.Now()
		_ = c.Run() // its exit code is looked at
		took = append(took, time.Since(begun))
		require.Equal(t, 2, c.ProcessState.ExitCode())
	}
	slices.Sort(took)
	bench.Report(t, bench.AtMost("a step with a bad configuration, start to exit", bench.Time, took[starts/2].Seconds()*1000, 20, "ms",
		fmt.Sprintf("median of %d; fastest %s", starts, took[0].Round(100*time.Microsecond))))
}

// signal is a writer that tells that something was written.
type signal chan struct{}

func (s signal) Write(b []byte) (int, error) {
	select {
	case s <- struct{}{}:
	default:
	}
	return len(b), nil
}

func benchLock(t *testing.T) {
	w := newWorld(t, setup{})
	contender := func(uid string, ref v1alpha1.RunReference, log *slog.Logger) *lock.Lock {
		ref.UID = uid
		l, err := lock.New(lock.Options{Clients: w.Clients(t, "bench"), Name: "bench", Holder: v1alpha1.Holder{User: uid, Run: ref}, Logger: log})
		require.NoError(t, err)
		return l
	}
	t.Run("takeover", func(t *testing.T) {
		var took []time.Duration
		for i := range 5 {
			suspend := true
			j, err := w.Admin().BatchV1().Jobs(w.NS).Create(t.Context(), &batchv1.Job{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("holder-%d", i)}, Spec: batchv1.JobSpec{
				Suspend: &suspend, Template: corev1.PodTemplateSpec{Spec: corev1.PodSpec{RestartPolicy: corev1.RestartPolicyNever, Containers: []corev1.Container{{Name: "c", Image: "none"}}}},
			}}, metav1.CreateOptions{})
			require.NoError(t, err)
			_, err = contender(string(j.UID), v1alpha1.RunReference{APIVersion: "batch/v1", Kind: "Job", Name: j.Name}, nil).Acquire(t.Context(), 0)
			require.NoError(t, err)
			said := make(signal, 1) // it says that it waits
			next := contender(fmt.Sprintf("next-%d", i), v1alpha1.RunReference{}, slog.New(slog.NewTextHandler(said, nil)))
			got := make(chan error, 1)
			go func() {
				held, err := next.Acquire(t.Context(), time.Minute)
				got <- err
				if err == nil {
					_ = held.Release(t.Context())
				}
			}()
			<-said
			background := metav1.DeletePropagationBackground
			begun := time.Now()
			require.NoError(t, w.Admin().BatchV1().Jobs(w.NS).Delete(t.Context(), j.Name, metav1.DeleteOptions{PropagationPolicy: &background}))
			require.NoError(t, <-got)
			took = append(took, time.Since(begun))
		}
		slices.Sort(took)
		bench.Report(t, bench.AtMost("takeover of a lock whose holder vanished, by one who waits", bench.Time, took[len(took)/2].Seconds(), 2, "s",
			fmt.Sprintf("median of %d; slowest %s", len(took), took[len(took)-1].Round(10*time.Millisecond))))
	})
	t.Run("contenders", func(t *testing.T) {
		const contenders, turns = 50, 2
		var wg sync.WaitGroup
		var mu sync.Mutex
		var waits []time.Duration
		starved := 0
		begun := time.Now()
		for i := range contenders {
			wg.Go(func() {
				for turn := range turns {
					asked := time.Now()
					held, err := contender(fmt.Sprintf("contender-%d-%d", i, turn), v1alpha1.RunReference{}, nil).Acquire(t.Context(), 3*time.Minute)
					mu.Lock()
					waits = append(waits, time.Since(asked))
					if err != nil {
						starved++
					}
					mu.Unlock()
					if err == nil {
						_ = held.Release(t.Context())
					}
				}
			})
		}
		wg.Wait()
		all := time.Since(begun)
		slices.Sort(waits)
		detail := fmt.Sprintf("%d turns in %s; waited %s in the median, %s at most", len(waits), all.Round(100*time.Millisecond),
			waits[len(waits)/2].Round(100*time.Millisecond), waits[len(waits)-1].Round(100*time.Millisecond))
		bench.Report(t, bench.AtMost("50 contenders: turns that never came", bench.Count, float64(starved), 0, "", detail))
		bench.Report(t, bench.Figure{Name: "50 contenders: grants a second", Kind: bench.Time, Value: float64(len(waits)) / all.Seconds(), Detail: "each waits for its watch, then races the others"})
	})
}

// thousand is the size of the large network.
const thousand = 1000

// crowded returns a healthy network of n validators on the stand-in chain.
func crowded(t *testing.T, n int) *world {
	t.Helper()
	c := newCrowd(t, n)
	w := newWorld(t, setup{chainID: c.chainID, rpc: c.URL + "/{ordinal}", replicas: int32(n), keys: []map[string][]byte{}, pod: demoPod(t), network: func(spec map[string]any) {
		spec["validators"] = int64(n)
		spec["safety"] = map[string]any{"maxValidators": int64(n)}
	}})
	w.withoutProtections(t)
	w.enroll(t, c)
	w.declareAllReady(t, n)
	w.grant(t, "components/cronjob")
	w.kubeconfig = w.login(t, "rollcall-reconcile")
	return w
}

// cost runs a step, and returns its CPU time in seconds and its peak memory in MiB.
func (w *world) cost(t *testing.T, step, says string, env map[string]string) (cpu, memory float64) {
	t.Helper()
	p := w.start(t, step, "large", env)
	memory = p.peak()
	e := p.wait(t)
	require.Zero(t, e.code, "%s: %s", step, e.message.Message)
	require.Contains(t, e.message.Message, says)
	return (p.cmd.ProcessState.UserTime() + p.cmd.ProcessState.SystemTime()).Seconds(), memory
}

// benchReconcile measures reconcile, and the steps of a run that has nothing to do, in a large network.
func benchReconcile(t *testing.T) {
	// A pod has no GOGC, whatever speeds up the compiler here.
	t.Setenv("GOGC", "")
	hundred, _ := crowded(t, 100).cost(t, "reconcile", "no drift", map[string]string{"VALIDATORS": "100"})

	w, env := crowded(t, thousand), map[string]string{"VALIDATORS": fmt.Sprint(thousand)}
	cpu, memory := w.cost(t, "reconcile", "no drift", env)
	bench.Report(t, bench.AtMost("1,000 validators: reconcile", bench.Time, cpu, 1.5, "s of CPU", ""))
	bench.Report(t, bench.AtMost("1,000 validators: memory of reconcile", bench.Size, math.Round(memory), 52, "MiB", fmt.Sprintf("peak of %.1f MiB", memory)))
	bench.Report(t, bench.AtMost("1,000 validators: CPU of reconcile, over that for 100", bench.Time, cpu/hundred, 12, "times", fmt.Sprintf("%.2f s and %.2f s", cpu, hundred)))
	for _, s := range []struct{ step, says string }{
		{"acquire-lock", "started by"}, {"plan", "nothing to do"}, {"verify-consensus", "verified at height"}, {"save-state", "1000 bonded, 1000 signing"},
	} {
		cpu, memory := w.cost(t, s.step, s.says, env)
		bench.Report(t, bench.AtMost("1,000 validators: "+s.step, bench.Time, cpu, 2, "s of CPU", ""))
		bench.Report(t, bench.AtMost("1,000 validators: memory of "+s.step, bench.Size, memory, 96, "MiB", "peak"))
	}
	w.must(t, "release-lock", "large", env)
	u, err := w.networks().Get(t.Context(), "demo", metav1.GetOptions{})
	require.NoError(t, err)
	b, err := json.Marshal(u.Object)
	require.NoError(t, err)
	bench.Report(t, bench.AtMost("1,000 validators: the ValidatorNetwork", bench.Size, float64(len(b))/1024, 256, "KiB", "as JSON"))
}

// demoPod is the pod of the demo's validators, which has the size of a real one.
func demoPod(t *testing.T) *corev1.PodSpec {
	t.Helper()
	s := kubetest.As[appsv1.StatefulSet](t, kubetest.ReadManifest(t, root, "manifests/components/demo/statefulset.yaml")[0])
	pod := s.Spec.Template.Spec
	pod.Volumes = append(pod.Volumes, corev1.Volume{Name: "data", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}})
	return &pod
}

// enroll writes the crowd's validators into the record, as earlier runs would have.
func (w *world) enroll(t *testing.T, c *crowd) {
	t.Helper()
	n := w.network(t)
	for i, m := range c.members {
		n.Status.Roster = append(n.Status.Roster, v1alpha1.RosterEntry{
			Ordinal: int32(i), Address: m.address, Operator: m.operator, State: "Bonded", Signing: true, Power: crowdPower, JoinedHeight: 1,
		})
	}
	_, err := w.networks().UpdateStatus(t.Context(), kubetest.As[unstructured.Unstructured](t, n), metav1.UpdateOptions{})
	require.NoError(t, err)
}

// declareAllReady does what a thousand kubelets would.
func (w *world) declareAllReady(t *testing.T, n int) {
	t.Helper()
	require.Eventually(t, func() bool {
		l, err := w.Admin().CoreV1().Pods(w.NS).List(t.Context(), metav1.ListOptions{ResourceVersion: "0"})
		return err == nil && len(l.Items) == n
	}, 5*time.Minute, time.Second, "%d pods", n)
	var wg sync.WaitGroup
	ordinals := make(chan int)
	for range 8 {
		wg.Go(func() {
			for o := range ordinals {
				w.declareReady(t, o)
			}
		})
	}
	for o := range n {
		ordinals <- o
	}
	close(ordinals)
	wg.Wait()
}
