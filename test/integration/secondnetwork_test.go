//go:build integration

package integration

import (
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// addSecondNetwork creates the network "another", which is newer than demo although its name sorts first.
func (w *world) addSecondNetwork(t *testing.T) {
	t.Helper()
	first := w.network(t).CreationTimestamp
	require.Eventually(t, func() bool { return time.Now().Unix() > first.Unix() }, time.Minute, timeStep, "creation times are whole seconds")
	w.CreateNetwork(t, "another", map[string]any{
		"validators": int64(4), "workload": map[string]any{"statefulSet": "another"}, "stake": map[string]any{"amount": "1000000stake"},
		"chain": map[string]any{"chainID": "another-1", "rpc": "http://127.0.0.1:1/{ordinal}", "options": map[string]any{"bech32Prefix": "cosmos", "denom": "stake"}},
	})
}

func TestASecondNetworkDoesNotStopTheFirst(t *testing.T) {
	t.Parallel()
	newWorldOfTwo := func(t *testing.T, component string) *world {
		t.Helper()
		w := newWorld(t, setup{})
		w.grant(t, "components/"+component)
		w.addSecondNetwork(t)
		return w
	}
	requireOnlyTheFirstIsObserved := func(t *testing.T, w *world) {
		t.Helper()
		require.NotEmpty(t, w.network(t).Status.Conditions)
		require.Empty(t, kubetest.Get[v1alpha1.ValidatorNetwork](t, w.networks(), "another").Status.Conditions)
	}

	t.Run("reconcile observes the first network, unless another is named", func(t *testing.T) {
		t.Parallel()
		w := newWorldOfTwo(t, "cronjob")
		account := w.login(t, "rollcall-reconcile")
		w.startAs(t, account, "reconcile", "a", nil).wait(t).is(t, 75) // this world has no chain
		requireOnlyTheFirstIsObserved(t, w)
		w.startAs(t, account, "reconcile", "b", map[string]string{"NETWORK": "another"}).wait(t).is(t, 2, w.NS+"/another")
	})

	t.Run("the watcher returns to the first network after a restart, and ends with that network", func(t *testing.T) {
		t.Parallel()
		w := newWorldOfTwo(t, "watcher")
		lead := func(uid string) *process {
			p := w.startAs(t, w.login(t, "rollcall-watch"), "watch", uid, map[string]string{"LEASE": "rollcall-watch", "LISTEN": "127.0.0.1:0"})
			p.await(t, `reconciliation failed.*"network":"`+w.NS+`/demo"`) // this world has no chain
			return p
		}
		watcher := lead("a")
		require.NoError(t, watcher.cmd.Process.Signal(syscall.SIGTERM))
		watcher.succeeds(t)
		watcher = lead("b")
		requireOnlyTheFirstIsObserved(t, w)

		require.NoError(t, w.networks().Delete(t.Context(), "demo", metav1.DeleteOptions{}))
		require.Contains(t, watcher.succeeds(t).log, "to watch network another")
	})

	t.Run("an operation must still name its network", func(t *testing.T) {
		t.Parallel()
		w := newWorldOfTwo(t, "cronjob")
		w.run(t, "acquire-lock", "a", map[string]string{"VALIDATORS": "5"}).is(t, 2, "has several ValidatorNetworks")
	})
}
