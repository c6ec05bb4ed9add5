//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/types"
)

// crashRollScene interrupts a restart of all validators after an effect. All its steps are in one process.
func (d *demo) crashRollScene(t *testing.T, c crash) {
	t.Helper()
	d.at(t, base)
	d.scene(t, c.name(), func(t *testing.T) string {
		height := d.chain().heightNow(t)
		var before map[types.UID]bool
		untilInterrupted(t, c, func() (struck bool, o outcome) {
			d.settledChain(t, base)
			before = d.running(t)
			w := d.submitNamed(t, "roll", "")
			d.awaitRollEffect(t, w, c.step, before)
			pid, _ := process(w, "run")
			return d.strike(t, c.way, pid, d.podOf(t, w)), w.wait(t)
		})
		require.Equal(t, base, d.fresh(t, before), "all are restarted")
		return fmt.Sprintf("%s; %s", d.requireSigning(t, base), d.sent(t, height, 0))
	})
}

// awaitRollEffect waits for the effect of the step plan or roll.
func (d *demo) awaitRollEffect(t *testing.T, w workflow, step string, before map[types.UID]bool) {
	t.Helper()
	eventuallyEvery(t, seekEvery, runLimit, "effect of "+step, func(ctx context.Context) (bool, string) {
		if step == "roll" {
			return d.restarted(t, before)
		}
		n, err := d.readResource(ctx, networkName)
		if err != nil {
			return false, err.Error()
		}
		o := n.Status.LastOperation
		return o != nil && o.Run.UID == w.uid && o.Plan != "", "no plan is recorded"
	})
}
