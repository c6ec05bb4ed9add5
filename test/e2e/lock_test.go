//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// locks lets several people work on the network at once.
func locks(t *testing.T, d *demo) {
	var first, second, third workflow
	var before int64
	waited := make(chan string, 1) // what the plugin says that waits for the first run's end

	d.scene(t, "a second submit with lockWait=0s is refused with the full text", func(t *testing.T) string {
		d.at(t, 5)
		before = d.chain().heightNow(t)
		first = d.submit(t, "scale-up", 6, "lockWait=0s", "user=ada", "reason=more validators for the load test")
		held := d.untilHeld(t, first, nil)
		go func() {
			out, code, err := d.try(context.WithoutCancel(t.Context()), "kubectl", pluginArgs("lock", "--wait", "5m")...)
			if err != nil {
				out, code = err.Error(), -1
			}
			waited <- fmt.Sprintf("%s\nexit code %d", out, code)
		}()
		second = d.submit(t, "scale-up", 6, "lockWait=0s", "user=bob")
		third = d.submit(t, "scale-up", 6, "lockWait=10m", "user=cleo")
		o := second.wait(t)
		require.Equal(t, "Failed", o.phase, o.message)
		f := o.failure(t)
		require.Equal(t, 3, f.ExitCode, f.Message)
		require.Equal(t, "acquire-lock", f.Step)
		text := d.fullMessage(t, f)
		for name, want := range map[string]string{
			"ID": regexp.QuoteMeta(fmt.Sprintf("%s-%d", networkName, held.Spec.Token)), "Token": fmt.Sprint(held.Spec.Token),
			"Holder": "^ada$", "Host": ".+", "Pod": regexp.QuoteMeta(first.name), "Run": regexp.QuoteMeta("Workflow " + first.name + " (uid " + first.uid + ")"),
			"Operation": "^scale-up$", "Step": "^[a-z-]+$", "Reason": "^more validators for the load test$",
			"Since": `^\d{4}-\d\d-\d\dT`, "Renewed": `^\d{4}-\d\d-\d\dT`, "Expires in": `^(\d+m)?[\d.]+s unless renewed \(TTL 3m0s`,
			"To inspect": "kubectl -n rollcall-demo get deploymentlock " + networkName, "To wait": "lockWait=10m", "To unlock": "force-unlock .*--reason",
		} {
			require.Regexp(t, want, lockRow(t, text, name), name)
		}
		return fmt.Sprintf("exit 3 %s after its submit, %d rows about the holder", o.took.Round(time.Second), strings.Count(text, "; "))
	})

	d.scene(t, "a third with lockWait=10m waits, then finds the work done", func(t *testing.T) string {
		require.NotEmpty(t, third.name)
		out := <-waited
		require.Regexp(t, `waiting: .*ada@`, out)
		require.Regexp(t, `is free[\s\S]*exit code 0$`, out)
		one, three := first.wait(t), third.wait(t)
		require.Equal(t, "Succeeded", one.phase, one.message)
		require.Equal(t, "Succeeded", three.phase, three.message)
		d.requireApart(t, one.name, three.name)
		return d.requireSigning(t, 6) + "; " + d.sent(t, before, 1) + "; " + three.step(t, "plan").Message
	})

	d.terminateIn(t, termination{[]string{"stake"}, "scale-up", 6, 7})
}

func terminatedScaleDown(t *testing.T, d *demo) {
	d.terminateIn(t, termination{[]string{"unstake", "scale"}, "scale-down", 7, 6})
}

// termination is a run that argo terminate ends in one of some steps.
type termination struct {
	steps     []string
	operation string
	from, to  int
}

func (d *demo) terminateIn(t *testing.T, c termination) {
	t.Helper()
	d.scene(t, "argo terminate in the middle of "+c.steps[0]+": the next run goes on at once", func(t *testing.T) string {
		d.at(t, c.from)
		height := d.chain().heightNow(t)
		dead := d.submit(t, c.operation, c.to, "lockWait=0s")
		held := d.untilHeld(t, dead, c.steps)
		d.ok(t, "argo", "terminate", "-n", namespace, dead.name)
		next := d.submit(t, c.operation, c.to, "lockWait=2m")
		next.wait(t).succeeded(t)
		require.Equal(t, "Failed", dead.wait(t).phase)
		ending := d.endingOf(t, dead)
		require.Contains(t, []string{"RunGone", "Released"}, ending, "the next run did not wait for the lock to expire")
		return fmt.Sprintf("terminated in %s with token %d; its lock ended as %s; %s; %s",
			held.Spec.Holder.Step, held.Spec.Token, ending, d.requireSigning(t, c.to), d.sent(t, height, 1))
	})
}

// untilHeld waits until a workflow holds the network's lock, in one of the steps
// if any are given.
func (d *demo) untilHeld(t *testing.T, w workflow, steps []string) (l *v1alpha1.DeploymentLock) {
	t.Helper()
	eventually(t, runLimit, fmt.Sprintf("lock held by %s %v", w.name, steps), func(ctx context.Context) (bool, string) {
		var err error
		if l, err = d.lock(ctx, networkName); err != nil {
			return false, err.Error()
		}
		h := l.Spec.Holder
		if h == nil {
			return false, "the lock is free"
		}
		return h.Run.UID == w.uid && (len(steps) == 0 || slices.Contains(steps, h.Step)), fmt.Sprintf("held by %s in %s", h.Run.Name, h.Step)
	})
	return l
}

// endingOf returns how a workflow's holding of the lock ended. A terminated step releases the
// lock itself unless it is killed first.
func (d *demo) endingOf(t *testing.T, w workflow) string {
	t.Helper()
	l, err := d.lock(request(t), networkName)
	require.NoError(t, err)
	i := slices.IndexFunc(l.Status.Previous, func(p v1alpha1.PreviousHolder) bool { return p.Run.UID == w.uid })
	require.GreaterOrEqual(t, i, 0, "%s is not among the previous holders: %+v", w.name, l.Status.Previous)
	return l.Status.Previous[i].Ending
}

// requireApart checks in the lock's own record that two runs held it one after
// the other.
func (d *demo) requireApart(t *testing.T, a, b string) {
	t.Helper()
	l, err := d.lock(request(t), networkName)
	require.NoError(t, err)
	var held []v1alpha1.PreviousHolder
	for _, p := range l.Status.Previous {
		if p.Run.Name == a || p.Run.Name == b {
			held = append(held, p)
		}
	}
	require.Len(t, held, 2, "%+v", l.Status.Previous)
	require.False(t, held[0].AcquiredAt.Before(held[1].EndedAt), "newest first: %+v", held)
	require.Greater(t, held[0].Token, held[1].Token)
}

// lockRow finds a row such as "Holder: ada" of a refusal that was made one line.
func lockRow(t *testing.T, line, name string) string {
	t.Helper()
	m := regexp.MustCompile(`(?:^|; )` + regexp.QuoteMeta(name) + `:\s*([^;]*)`).FindStringSubmatch(line)
	require.NotNil(t, m, "no %q in: %s", name, line)
	return strings.TrimSpace(m[1])
}
