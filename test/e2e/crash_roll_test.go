//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// crashRollScene interrupts a restart of all validators after an effect. All its steps are in one process.
func (d *demo) crashRollScene(t *testing.T, c crash) {
	t.Helper()
	d.at(t, base)
	d.scene(t, c.name(), func(t *testing.T) string { return d.crashRoll(t, c.step, c.way) })
}

func (d *demo) crashRoll(t *testing.T, step, way string) string {
	t.Helper()
	height, before := d.chain().heightNow(t), d.running(t)
	w := d.submitNamed(t, "roll", "")
	eventuallyEvery(t, seekEvery, runLimit, "effect of "+step, func(ctx context.Context) (bool, string) {
		switch step {
		case "plan":
			n, err := d.networkNamed(ctx, networkName)
			if err != nil {
				return false, err.Error()
			}
			o := n.Status.LastOperation
			return o != nil && o.Run.UID == w.uid && o.Plan != "", "no plan is recorded"
		case "roll":
			return d.restarted(t, before)
		}
		return d.affected(ctx, w, step, height, base)
	})
	if pid, _ := process(w, "run"); way == killed && pid != 0 {
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			require.ErrorIs(t, err, syscall.ESRCH)
		}
	} else if way == deleted {
		if err := d.kube.CoreV1().Pods(namespace).Delete(request(t), d.podOf(t, w), metav1.DeleteOptions{}); statusOf(err).Code != 404 {
			require.NoError(t, err)
		}
	}
	o := w.wait(t)
	seen := "the run: " + o.phase
	if o.phase != "Succeeded" {
		o = d.runNamed(t, "roll", "")
		seen += fmt.Sprintf("; the next, %s later: Succeeded", o.took.Round(time.Second))
	}
	require.Equal(t, base, d.fresh(t, before), "all are restarted")
	return fmt.Sprintf("%s; %s; %s", seen, d.requireSigning(t, base), d.sent(t, height, 0))
}
