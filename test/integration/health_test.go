//go:build integration

package integration

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/test/localnet"
	"github.com/rollcall-dev/rollcall/test/observe"
)

// loseNode kills a validator, and reports its pod as the node lifecycle controller does when the
// Kubernetes node stops responding: not ready, with no other sign of trouble.
func (w *world) loseNode(t *testing.T, n *localnet.Network, ordinal int, pod string) {
	t.Helper()
	n.StopNode(ordinal, syscall.SIGKILL)
	patch := []byte(`{"status":{"conditions":[{"type":"Ready","status":"False"}]}}`)
	_, err := w.Admin().CoreV1().Pods(w.NS).Patch(t.Context(), pod, types.StrategicMergePatchType, patch, metav1.PatchOptions{}, "status")
	require.NoError(t, err)
}

func (w *world) condition(t *testing.T, kind string) metav1.Condition {
	t.Helper()
	c := meta.FindStatusCondition(w.network(t).Status.Conditions, kind)
	require.NotNil(t, c, kind)
	return *c
}

// reconcile runs that step with the account of its CronJob.
func (w *world) reconcile(t *testing.T) ending {
	t.Helper()
	return w.startAs(t, w.login(t, "rollcall-reconcile"), "reconcile", "reconcile", nil).wait(t)
}

// reconcileUntil reconciles until Ready has a reason.
func (w *world) reconcileUntil(t *testing.T, reason string) {
	t.Helper()
	observe.Until(t, 3*time.Minute, time.Second, "Ready with reason "+reason, func(context.Context) error {
		e := w.reconcile(t)
		if ready := w.condition(t, v1alpha1.ConditionReady); ready.Reason != reason {
			return fmt.Errorf("the reason is %s: %s\n%s", ready.Reason, ready.Message, e.log)
		}
		return nil
	})
}

// missingVote describes the first commit since a height that lacks a vote. It is empty if there is none.
func missingVote(t *testing.T, n *localnet.Network, since int64) string {
	t.Helper()
	for height, latest := since, n.Height(0); height <= latest; height++ {
		n.WaitHeight(0, height+1) // the next block has the final commit
		commit, err := n.View(0).Commit(t.Context(), height)
		require.NoError(t, err)
		if len(commit.Signers) < commit.Members {
			return fmt.Sprintf("commit %d has %d of %d votes", height, len(commit.Signers), commit.Members)
		}
	}
	return ""
}

// runPlugin runs a command of the plugin in this process, and returns all its output.
func (w *world) runPlugin(t *testing.T, kubeconfig, command string) (string, error) {
	t.Helper()
	var out bytes.Buffer
	c := cli.Command()
	c.SetOut(&out)
	c.SetErr(&out)
	c.SetArgs(append(strings.Fields(command), "--kubeconfig", kubeconfig, "-n", w.NS))
	err := c.ExecuteContext(t.Context())
	return out.String(), err
}

func TestEveryViewOfANetworkHasTheSameVerdict(t *testing.T) {
	w, n, g := onChain(t, localnet.Options{}, func(spec map[string]any) { spec["drift"] = map[string]any{"policy": "report"} })
	n.WaitHeight(0, 12)
	kubeconfig := w.front(t, "rollcall", g.URL)
	rollcall := func(t *testing.T, command string) (string, error) {
		t.Helper()
		return w.runPlugin(t, kubeconfig, command)
	}
	status := func(t *testing.T) string {
		t.Helper()
		out, err := rollcall(t, "status")
		require.NoError(t, err, out)
		return out
	}

	t.Run("status shows a running network of which nothing is recorded", func(t *testing.T) {
		require.Contains(t, status(t), "4 desired, 4 running, 4 in consensus")
	})

	w.withoutProtections(t)
	w.grant(t, "components/cronjob")
	t.Run("a refused run leaves a healthy network ready", func(t *testing.T) {
		w.must(t, "run", "first", map[string]string{"VALIDATORS": "4"})
		// On a busy host, votes come late. Only a vote that the chain really lacks excuses a network that is not ready.
		observe.Until(t, 3*time.Minute, time.Second, "a refused run on a healthy network", func(context.Context) error {
			since := n.Height(0) - census.CommitWindow
			e := w.run(t, "run", "refused", map[string]string{"OPERATION": "scale-down", "VALIDATORS": "5"})
			e.is(t, 2, "use scale-up")
			ready := w.condition(t, v1alpha1.ConditionReady)
			if ready.Reason == v1alpha1.ReasonAllSigning {
				return nil
			}
			require.Equal(t, v1alpha1.ReasonNotAllSigning, ready.Reason, "%s\n%s", ready.Message, e.log)
			missing := missingVote(t, n, since)
			require.NotEmpty(t, missing, "every validator has signed, but Ready reports: %s\n%s", ready.Message, e.log)
			return errors.New(missing)
		})
		out, _ := rollcall(t, "doctor --verbose") // it also finds that Rollcall is not installed
		require.Regexp(t, `consensus +ok`, out)
	})

	t.Run("a validator on a lost Kubernetes node", func(t *testing.T) {
		w.loseNode(t, n, 3, "validator-3")
		n.WaitHeight(0, n.Height(0)+5)
		out := status(t)
		require.True(t, strings.HasPrefix(out, "3 of 4 validators are signing"), out)
		require.Contains(t, out, "4 in consensus, 3 signing")
		require.Regexp(t, `validator-3 +Bonded +no`, out)
		require.Contains(t, out, "still has Ready=True")

		w.reconcileUntil(t, "NotAllSigning")
		require.Contains(t, w.condition(t, v1alpha1.ConditionDrifted).Message, "Silent: validator-3 is in the consensus set, but is not signing: pod validator-3 is not ready")
	})

	t.Run("a halted chain", func(t *testing.T) {
		n.StopNode(2, syscall.SIGKILL) // its pod stays ready
		w.reconcileUntil(t, "ChainHalted")
		require.Zero(t, w.network(t).Status.Signing)
		require.Equal(t, "ChainHalted", w.condition(t, v1alpha1.ConditionDrifted).Reason)
		version := w.network(t).ResourceVersion
		w.reconcile(t).is(t, 0)
		require.Equal(t, version, w.network(t).ResourceVersion, "the halt is recorded once")

		require.Regexp(t, `(?s)^The chain is halted.*Ready +False: the chain is halted at height`, status(t))
		out, err := rollcall(t, "doctor --verbose")
		require.Error(t, err)
		require.Regexp(t, `consensus +failed +the chain is halted`, out)
		require.Regexp(t, `nodes' RPC +failed +validator-2 does not respond on port`, out)
	})

	t.Run("no node responds", func(t *testing.T) {
		w.loseNode(t, n, 0, "validator-0")
		w.loseNode(t, n, 1, "validator-1")
		w.reconcileUntil(t, "ChainUnreachable")
		require.Regexp(t, `as recorded at height \d+, at least .* ago\n +Not live +no validator's RPC endpoint responded`, status(t))
	})
}
