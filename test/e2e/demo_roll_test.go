//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// rollDemo restarts validators on a real kubelet.
func rollDemo(t *testing.T, d *demo) {
	d.at(t, 5)
	d.settledChain(t, 5)
	from := d.chain().heightNow(t)
	d.scene(t, "a restart of all, the silent one first", func(t *testing.T) string {
		d.silence(t, 3)
		return d.roll(t, "", 5)
	})
	d.scene(t, "a new template comes to each, under load", func(t *testing.T) string {
		d.patch(t, "statefulset/"+statefulSet, m{"spec": m{"template": m{"metadata": m{"annotations": m{"rolled": "yes"}}}}})
		return d.underLoad(t, func() string { return d.roll(t, "", 5) })
	})
	d.scene(t, "the watcher finishes a roll whose workflow was killed", func(t *testing.T) string {
		d.watched(t)
		d.settledChain(t, 5)
		before := d.running(t)
		w := d.submitNamed(t, "roll", "")
		eventually(t, runLimit, "the first restart", func(context.Context) (bool, string) { return d.restarted(t, before) })
		d.killWorkflow(t, w)
		var last *v1alpha1.Operation
		eventually(t, runLimit, "the end of the roll", func(ctx context.Context) (bool, string) {
			n, err := d.readResource(ctx, networkName)
			if err != nil {
				return false, err.Error()
			}
			last = n.Status.LastOperation
			return last.Run.UID != w.uid && last.Phase == v1alpha1.OperationSucceeded, fmt.Sprintf("%s by %s: %s", last.Type, last.Run.Name, last.Phase)
		})
		require.Equal(t, "roll", last.Type)
		require.Equal(t, 5, d.fresh(t, before))
		return "by " + last.Run.Name
	})
	d.scene(t, "kubectl rollcall restarts seven, two at once, as its plan says", func(t *testing.T) string {
		d.at(t, 7)
		d.settledChain(t, 7)
		d.patch(t, "vnet/"+networkName, m{"spec": m{"safety": m{"faultBudget": 0}}})
		defer d.patch(t, "vnet/"+networkName, m{"spec": m{"safety": m{"faultBudget": 1}}})
		before := d.running(t)
		require.Regexp(t, `(?m)^1 +validator-0  .*\n2 +validator-1, validator-2  .*\n3 +validator-3, validator-4  .*\n4 +validator-5, validator-6  `,
			d.ok(t, "kubectl", pluginArgs("roll", "--at-once=2", "--dry-run")...))
		t.Log(d.ok(t, "kubectl", pluginArgs("roll", "--at-once=2", "--reason", typedReason)...))
		require.Equal(t, 7, d.fresh(t, before))
		require.Equal(t, typedReason, d.lastReason(t))
		return d.requireSigning(t, 7)
	})
	d.wentOn(t, from)
}

// silence makes a validator one that is ready, and doesn't sign: its volume says that it has
// signed blocks which are still to come. It returns the height from which on it is silent.
func (d *demo) silence(t *testing.T, ordinal int) int64 {
	t.Helper()
	const blocks = 28 // the chain jails after 60, and a roll reports a silent validator 22 blocks earlier
	from := d.chain().heightNow(t)
	node := nodesOf(roster.PodName(statefulSet, ordinal))
	require.NotEmpty(t, node, "processes of validator %d", ordinal)
	for _, pid := range node {
		require.NoError(t, syscall.Kill(pid, syscall.SIGSTOP)) // or it would write its own state
	}
	state := fmt.Sprintf("/proc/%d/root/data/data/priv_validator_state.json", node[0])
	require.FileExists(t, state)
	require.NoError(t, os.WriteFile(state, fmt.Appendf(nil, `{"height":"%d","round":0,"step":0}`, from+blocks), 0o600))
	for _, pid := range node {
		require.NoError(t, syscall.Kill(pid, syscall.SIGKILL)) // the kubelet starts it again in the same pod
	}
	address := d.address(t, ordinal)
	eventually(t, runLimit, "silence", func(ctx context.Context) (bool, string) {
		head, err := d.chain().Height(ctx)
		if err != nil || head < from+4 {
			return false, fmt.Sprintf("height %d (%v)", head, err)
		}
		require.NotContains(t, d.chain().signers(t, head-1), address)
		return true, ""
	})
	return from
}
