//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/chainview"
)

// maxSilence is the documented number of blocks within which a stopped validator is noticed.
const maxSilence = 20

// With timeout_commit = "0s", a proposer waits for no vote beyond the quorum. Such a chain keeps the CPUs
// busy, so the test runs alone.
func lateVotes(t *testing.T, n *network) {
	objects := n.manifest(t)
	for _, o := range objects {
		if config, found, _ := unstructured.NestedString(o.Object, "data", "config.toml"); found {
			config = strings.Replace(config, `timeout_commit = "1s"`, `timeout_commit = "0s"`, 1)
			require.NoError(t, unstructured.SetNestedField(o.Object, config, "data", "config.toml"))
		}
	}
	n.apply(t, objects)
	requireSigners(t, n, 4)
	n.rollcall(t, "scale", "4", "--without-argo")
	require.Less(t, requireSigners(t, n, 4), 0.95, "the share of the votes in the commits")
	requireSteadyStatus(t, n)

	submit := exec.CommandContext(t.Context(), "argo", "submit", "-n", n.namespace, "../../workflows/scale-up.yaml", "-p", "validators=5", "--wait", "--log")
	n.requireExit(t, background(t, submit), fault.OK)
	requireSigners(t, n, 5)
	requireSteadyStatus(t, n)

	revision := n.changeTemplate(t)
	n.rollcall(t, "roll", "--without-argo")
	for _, p := range n.listPods(t, validatorSelector) {
		require.Equal(t, revision, revisionOf(&p), p.Name)
	}
	n.rollcall(t, "scale", "4", "--without-argo")
	requireSigners(t, n, 4)

	before, frozen := n.podUIDs(t), processesOf(t, n.pod(t, 3))
	signalAll(frozen, syscall.SIGSTOP)
	defer signalAll(frozen, syscall.SIGCONT)
	stoppedAt := n.height(t)
	n.until(t, "the blocks without the validator", func() bool { return n.audit.height > stoppedAt+maxSilence+2 })
	require.Equal(t, []string{validator(3)}, silentInStatus(t, n))
	n.requireExit(t, n.submit(t, "roll", validator(1), "--without-argo"), fault.Refused)
	require.Equal(t, before, n.podUIDs(t))
}

// requireSigners waits until a set of that size has signed new blocks, and returns the share of its votes that the commits have.
func requireSigners(t *testing.T, n *network, validators int) (share float64) {
	t.Helper()
	from := n.height(t)
	n.until(t, "signatures of all validators", func() bool {
		signers, votes := map[string]bool{}, 0
		n.until(t, "new blocks", func() bool { return n.audit.height > from+maxSilence })
		for range maxSilence {
			var commit chainview.Commit
			from++
			n.query(t, "a commit", func(ctx context.Context, node chainview.Node) (err error) {
				commit, err = node.Commit(ctx, from)
				return err
			})
			require.Equal(t, validators, commit.Members)
			for _, address := range commit.Signers {
				signers[address], votes = true, votes+1
			}
		}
		share = float64(votes) / float64(maxSilence*validators)
		return len(signers) == validators
	})
	t.Logf("height %d: the commits have %.0f%% of the votes of %d validators", from, 100*share, validators)
	return share
}

func requireSteadyStatus(t *testing.T, n *network) {
	t.Helper()
	const readings = 20
	steady := 0
	for range readings {
		if len(silentInStatus(t, n)) == 0 {
			steady++
		}
	}
	t.Logf("%d of %d readings of status report all validators as signing", steady, readings)
	require.GreaterOrEqual(t, steady, readings-1)
}

// silentInStatus returns the members of the consensus set that status does not report as signing.
func silentInStatus(t *testing.T, n *network) (names []string) {
	t.Helper()
	var status struct {
		Live struct {
			Validators []struct {
				Name    string
				Power   int64
				Signing bool
			}
		}
	}
	out := execute(t, "", "kubectl-rollcall", "-n", n.namespace, "status", "-o", "json")
	require.NoError(t, json.Unmarshal([]byte(out), &status))
	require.NotEmpty(t, status.Live.Validators, out)
	for _, v := range status.Live.Validators {
		if v.Power > 0 && !v.Signing {
			names = append(names, v.Name)
		}
	}
	return names
}
