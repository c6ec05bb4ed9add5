//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/run"
	"github.com/rollcall-dev/rollcall/test/scenario"
)

// crash ends one step in one way, and lets the next run finish the work.
type crash struct {
	operation, step string
	after           bool   // its effect; else as soon as its process is there
	way             string // killed or deleted
}

const (
	killed  = "kill"   // SIGKILL for the step's process, which cannot clean up
	deleted = "delete" // SIGTERM, then the pod is gone
)

func (c crash) name() string {
	moment := "start"
	if c.after {
		moment = "after"
	}
	return fmt.Sprintf("crash-%s-%s-%s-%s", c.operation, c.step, moment, c.way)
}

// onlyLook are the steps without an effect.
var onlyLook = []string{"load-keys", "wait-ready", "verify-consensus"}

// cells are an operation's part of the matrix: a step that joins it is crashed, too.
func cells(operation step.Operation) (all []crash) {
	for _, s := range run.Chains[operation] {
		for _, way := range []string{killed, deleted} {
			all = append(all, crash{string(operation), s.Name(), false, way})
			if !slices.Contains(onlyLook, s.Name()) {
				all = append(all, crash{string(operation), s.Name(), true, way})
			}
		}
	}
	return all
}

// pinnedCrashes end each step once, and use each way at both moments. They alternate between the operations,
// so that each starts from the count that the previous one has left.
var pinnedCrashes = []crash{
	// Argo's executor exits with 2 if its pod is deleted just as a step ends.
	{operation.ScaleDown, "acquire-lock", true, deleted},
	{operation.ScaleUp, "plan", false, killed},
	{operation.ScaleDown, "unstake", true, killed},
	{operation.ScaleUp, "load-keys", false, killed},
	{operation.ScaleDown, "scale", true, deleted},
	{operation.ScaleUp, "wait-ready", false, deleted},
	{operation.ScaleDown, "verify-consensus", false, killed},
	{operation.ScaleUp, "stake", true, killed},
	{operation.ScaleDown, "save-state", false, killed},
	{operation.ScaleUp, "scale", false, killed},
	{operation.ScaleDown, "release-lock", false, killed},
	{operation.ScaleUp, "stake", true, deleted},
}

// crashScenarios test the reaction of the kubelet and of Argo. test/integration and the simulator
// interrupt every step.
func crashScenarios() (all []scenario.Scenario[*demo]) {
	add := func(name string, level scenario.Level, run func(*testing.T, *demo)) {
		all = append(all, row(name, level, "demo crash", func(t *testing.T, d *demo) {
			from := d.chain().heightNow(t)
			run(t, d)
			d.wentOn(t, from)
		}))
	}
	for _, c := range pinnedCrashes {
		add(c.name(), gate, func(t *testing.T, d *demo) { d.crashScene(t, c) })
	}
	for _, c := range []crash{{operation.Roll, "roll", true, killed}, {operation.Roll, "plan", true, deleted}} {
		add(c.name(), gate, func(t *testing.T, d *demo) { d.crashRollScene(t, c) })
	}
	add("crashed-components", extended, func(t *testing.T, d *demo) { d.outsideParts(t) })
	add("validator-without-funds", extended, func(t *testing.T, d *demo) { d.partialFailure(t) })
	add("validator-that-never-starts", extended, func(t *testing.T, d *demo) { d.neverStarts(t) })
	add("claim-retention", extended, func(t *testing.T, d *demo) { d.claims(t) })
	add("crash-sample", search, func(t *testing.T, d *demo) { d.crashSample(t) })
	return all
}

// crashSample draws from the cells that are not pinned.
func (d *demo) crashSample(t *testing.T) {
	const rounds = 4
	draw := func(o step.Operation) []crash {
		all := slices.DeleteFunc(cells(o), func(c crash) bool { return slices.Contains(pinnedCrashes, c) })
		rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		return all
	}
	down, up := draw(operation.ScaleDown), draw(operation.ScaleUp)
	for i := range rounds {
		d.crashScene(t, down[i])
		d.crashScene(t, up[i])
	}
}

func (d *demo) crashScene(t *testing.T, c crash) {
	t.Helper()
	from, to := 4, 5
	if c.operation == operation.ScaleDown {
		from, to = 5, 4
	}
	d.scene(t, c.name(), func(t *testing.T) string {
		var height int64
		var hit string
		var o outcome
		// A step may be over before it was seen; that run proves nothing.
		for range maxMisses {
			d.at(t, from)
			height = d.chain().heightNow(t)
			w := d.submit(t, c.operation, to, "lockWait=0s", "network="+networkName)
			hit = d.crash(t, w, c, height, to)
			if o = w.wait(t); hit != "" {
				break
			}
		}
		require.NotEmpty(t, hit, "%s was never seen at work, in %d runs", c.step, maxMisses)
		o.succeeded(t) // Argo retries the pod
		return fmt.Sprintf("%s; %s; %s", hit, d.requireSigning(t, to), d.sent(t, height, 1))
	})
}

const maxMisses = 5

// crash waits for the moment and strikes. It returns what was hit, or nothing
// when the run ended without having been caught at that moment.
func (d *demo) crash(t *testing.T, w workflow, c crash, height int64, to int) string {
	t.Helper()
	var pid int
	var pod string
	if c.after {
		eventuallyEvery(t, seekEvery, runLimit, "effect of "+c.step, func(ctx context.Context) (bool, string) {
			if pid == 0 {
				pid, pod = process(w, c.step) // the step may end faster than it can be found after its effect
			}
			return d.affected(ctx, w, c.step, height, to)
		})
	} else {
		if pid, pod = d.seek(t, w, c.step); pid == 0 {
			return ""
		}
	}
	require.NotEmpty(t, w.name)
	if c.way == deleted {
		if pod == "" {
			pod = d.podOf(t, w)
		}
		err := d.kube.CoreV1().Pods(namespace).Delete(request(t), pod, metav1.DeleteOptions{})
		if statusOf(err).Code != 404 {
			require.NoError(t, err)
		}
		return "pod deleted"
	}
	var err error = syscall.ESRCH
	if pid != 0 {
		err = syscall.Kill(pid, syscall.SIGKILL)
	}
	switch {
	case errors.Is(err, syscall.ESRCH) && c.after:
		return "the step had ended" // which is after its effect, too
	case errors.Is(err, syscall.ESRCH):
		return ""
	}
	require.NoError(t, err)
	return "killed"
}

// seek finds a step's process as soon as it is there; pid is 0 when the workflow
// ended without it having been seen.
func (d *demo) seek(t *testing.T, w workflow, step string) (pid int, pod string) {
	t.Helper()
	tick := time.NewTicker(seekEvery)
	defer tick.Stop()
	for looked := time.Now(); ; <-tick.C {
		if pid, pod = process(w, step); pid != 0 && atWork(pid, step) {
			return pid, pod
		}
		if time.Since(looked) < time.Second {
			continue
		}
		looked = time.Now()
		u, err := d.dynamic.Resource(workflowResource).Namespace(namespace).Get(request(t), w.name, metav1.GetOptions{})
		require.NoError(t, err)
		if at, _, _ := unstructured.NestedString(u.Object, "status", "finishedAt"); at != "" {
			return 0, ""
		}
		require.Less(t, time.Since(w.submitted), runLimit, "no process %s of %s", step, w.name)
	}
}

// atWork waits until a step's process has its turn: before, it only waits for the
// steps before it. It returns false when that moment was missed.
func atWork(pid int, step string) bool {
	for {
		turn, err := os.ReadFile(fmt.Sprintf("/proc/%d/root/out/.turns/%s", pid, step))
		switch {
		case err != nil && syscall.Kill(pid, 0) != nil:
			return false // it has ended
		case string(turn) == "working":
			return true
		case err == nil && string(turn) != "waiting" && len(turn) > 0:
			return false
		}
		time.Sleep(time.Millisecond) // the shortest step works for some hundredths of a second
	}
}

// affected tells whether a step of the run has had its effect.
func (d *demo) affected(ctx context.Context, w workflow, step string, height int64, to int) (bool, string) {
	switch step {
	case "acquire-lock", "release-lock":
		l, err := d.lock(ctx, networkName)
		if err != nil {
			return false, err.Error()
		}
		if step == "acquire-lock" {
			return l.Spec.Holder != nil && l.Spec.Holder.Run.UID == w.uid, "not held by the run"
		}
		for _, p := range l.Status.Previous {
			if p.Run.UID == w.uid {
				return true, ""
			}
		}
		return false, "not released"
	case "plan":
		n, err := d.networkNamed(ctx, networkName)
		if err != nil {
			return false, err.Error()
		}
		return int(n.Spec.Validators) == to, "the wish is not recorded"
	case "scale":
		s, err := d.kube.AppsV1().StatefulSets(namespace).Get(ctx, statefulSet, metav1.GetOptions{})
		if err != nil {
			return false, err.Error()
		}
		return int(*s.Spec.Replicas) == to, "not scaled"
	case "stake", "unstake":
		n, err := d.chain().waiting(ctx, height)
		if err != nil {
			return false, err.Error()
		}
		return n > 0, "no transaction"
	case "save-state":
		n, err := d.networkNamed(ctx, networkName)
		if err != nil {
			return false, err.Error()
		}
		o := n.Status.LastOperation
		return o != nil && o.Run.UID == w.uid && o.Phase == v1alpha1.OperationSucceeded, "not saved"
	}
	return false, "this test doesn't know the effect of " + step
}
