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
	random := rand.New(rand.NewPCG(searchSeed(t), 0))
	draw := func(o step.Operation) []crash {
		all := slices.DeleteFunc(cells(o), func(c crash) bool { return slices.Contains(pinnedCrashes, c) })
		random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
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
		untilInterrupted(t, c, func() (struck bool, o outcome) {
			d.at(t, from)
			height = d.chain().heightNow(t)
			w := d.submit(t, c.operation, to, "lockWait=0s", "network="+networkName)
			return d.crash(t, w, c, height, to), w.wait(t)
		})
		return fmt.Sprintf("%s; %s", d.requireSigning(t, to), d.sent(t, height, 1))
	})
}

// untilInterrupted repeats a run until the crash has cost it an attempt. Only a sampled crash may always miss.
func untilInterrupted(t *testing.T, c crash, run func() (struck bool, o outcome)) {
	t.Helper()
	err := repeatCrash(run)
	sampled := c.operation != operation.Roll && !slices.Contains(pinnedCrashes, c)
	if sampled && errors.Is(err, errMissed) {
		t.Skipf("%s ends too soon for this crash", c.step)
	}
	require.NoError(t, err)
}

var errMissed = errors.New("the crash has missed its step in every run")

// repeatCrash requires that every run succeeds by itself, because Argo retries the pod. A step may end before
// the crash arrives, and that run proves nothing.
func repeatCrash(run func() (struck bool, o outcome)) error {
	const maxMisses = 5
	for range maxMisses {
		struck, o := run()
		if o.phase != "Succeeded" {
			return fmt.Errorf("workflow %s is %s: %s; reports: %+v", o.name, o.phase, o.message, o.reports)
		}
		if struck && o.retried {
			return nil
		}
	}
	return errMissed
}

// A crash counts only if it has interrupted a run that then succeeds.
func crashVerdicts(t *testing.T, _ struct{}) {
	always := func(struck bool, o outcome) func() (bool, outcome) {
		return func() (bool, outcome) { return struck, o }
	}
	require.NoError(t, repeatCrash(always(true, outcome{phase: "Succeeded", retried: true})))
	require.ErrorIs(t, repeatCrash(always(false, outcome{phase: "Succeeded"})), errMissed, "the process was not found")
	require.ErrorIs(t, repeatCrash(always(true, outcome{phase: "Succeeded"})), errMissed, "the pod had already completed")
	require.ErrorContains(t, repeatCrash(always(true, outcome{phase: "Failed", retried: true})), "is Failed", "no second workflow replaces a failed one")
}

// crash waits for the moment and strikes. It reports false if the step or its pod was gone.
func (d *demo) crash(t *testing.T, w workflow, c crash, height int64, to int) bool {
	t.Helper()
	if !c.after {
		pid, pod := d.seek(t, w, c.step)
		return pid != 0 && d.strike(t, c.way, pid, pod)
	}
	var pid int
	var pod string
	eventuallyEvery(t, seekEvery, runLimit, "effect of "+c.step, func(ctx context.Context) (bool, string) {
		if pid == 0 {
			pid, pod = process(w, c.step) // the step may end faster than it can be found after its effect
		}
		return d.affected(ctx, w, c.step, height, to)
	})
	if pod == "" {
		pod = d.podOf(t, w)
	}
	return d.strike(t, c.way, pid, pod)
}

// strike kills a process or deletes its pod, and reports whether that still existed.
func (d *demo) strike(t *testing.T, way string, pid int, pod string) bool {
	t.Helper()
	var err error
	switch {
	case way == deleted:
		err = d.kube.CoreV1().Pods(namespace).Delete(request(t), pod, metav1.DeleteOptions{})
	case pid == 0:
		return false
	default:
		err = syscall.Kill(pid, syscall.SIGKILL)
	}
	if errors.Is(err, syscall.ESRCH) || statusOf(err).Code == 404 {
		return false
	}
	require.NoError(t, err)
	return true
}

// seek finds a step's process as soon as it is there; pid is 0 when the workflow
// ended without it having been seen.
func (d *demo) seek(t *testing.T, w workflow, step string) (pid int, pod string) {
	t.Helper()
	tick := time.NewTicker(seekEvery)
	defer tick.Stop()
	for looked := time.Now(); ; <-tick.C {
		pid, pod = process(w, step)
		if pid != 0 && atWork(pid, step) {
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
	file := fmt.Sprintf("/proc/%d/root%s/.turns/%s", pid, variable(procFile(pid, "environ"), "ROLLCALL_OUT"), step)
	for {
		turn, err := os.ReadFile(file)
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
		n, err := d.readResource(ctx, networkName)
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
		n, err := d.readResource(ctx, networkName)
		if err != nil {
			return false, err.Error()
		}
		o := n.Status.LastOperation
		return o != nil && o.Run.UID == w.uid && o.Phase == v1alpha1.OperationSucceeded, "not saved"
	}
	return false, "this test doesn't know the effect of " + step
}
