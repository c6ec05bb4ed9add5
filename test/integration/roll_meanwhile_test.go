//go:build integration

package integration

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

// Others do something while a roll is at work.
func TestADisturbedRoll(t *testing.T) {
	t.Parallel()
	w, n, _ := onChain(t, localnet.Options{SignedBlocksWindow: 2000}, nil) // the same ones restart often
	n.WaitHeight(0, 12)
	nodesOfPods(t, w, n, 4)
	// Each scene begins while the first validator's new pod is being proven.
	meanwhile := func(t *testing.T, uid string, disturb func()) ending {
		t.Helper()
		n.WaitSigned(census.CommitWindow, 0, 1, 2, 3)
		before := w.pods(t, 4)
		p := w.start(t, "run", uid, map[string]string{"OPERATION": "roll", "SETTLE_TIMEOUT": "3s"})
		p.await(t, "restarted validators to sign again")
		require.NoError(t, p.cmd.Process.Signal(syscall.SIGSTOP))
		require.Eventually(t, func() bool { return changed(before, w.pods(t, 4)) > 0 }, stepLimit, timeStep)
		middle := w.pods(t, 4)
		disturb()
		require.NoError(t, p.cmd.Process.Signal(syscall.SIGCONT))
		e := p.wait(t)
		e.is(t, 5)
		require.Equal(t, middle, w.pods(t, 4), "nobody else is restarted")
		w.requireFreeLock(t)
		return e
	}

	for _, roll := range []string{"a restart", "a new template"} { // the first leaves one that waits
		t.Run("kubectl rollout restart ends the roll of "+roll, func(t *testing.T) {
			e := meanwhile(t, roll, func() {
				_, err := w.Admin().AppsV1().StatefulSets(w.NS).Patch(t.Context(), "validator", types.MergePatchType,
					fmt.Appendf(nil, `{"spec":{"template":{"metadata":{"annotations":{"kubectl.kubernetes.io/restartedAt":%q}}}}}`, roll),
					metav1.PatchOptions{FieldManager: "kubectl-rollout"})
				require.NoError(t, err)
			})
			require.Contains(t, e.message.Message, "template was changed during the roll by kubectl-rollout")
		})
	}

	t.Run("another validator that goes meanwhile is waited for, and then named", func(t *testing.T) {
		w.must(t, "run", "ahead", map[string]string{"OPERATION": "roll", "NAMES": "validator-3"}) // so it is none of this roll's
		e := meanwhile(t, "deserted", func() {
			require.Eventually(t, func() bool { return workload.IsReady(w.pod(t, 0)) }, stepLimit, timeStep, "or blocks would stop")
			n.StopNode(3, syscall.SIGTERM)
			n.WaitHeight(1, n.Height(1)+5)
		})
		require.Contains(t, e.message.Message, "timed out waiting for validator-3 to sign")
	})

	t.Run("nodes that answer with nonsense", func(t *testing.T) {
		page := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<html>Welcome</html>") }))
		defer page.Close()
		const rpc = `{"spec":{"chain":{"rpc":%q}}}`
		defer w.patchNetwork(t, fmt.Sprintf(rpc, w.network(t).Spec.Chain.RPC))
		w.patchNetwork(t, fmt.Sprintf(rpc, page.URL+"/{ordinal}"))
		before := w.pods(t, 4)
		e := w.run(t, "run", "nonsense", map[string]string{"OPERATION": "roll"})
		e.is(t, 7)
		require.Equal(t, before, w.pods(t, 4))
	})
}
