//go:build integration && long

package integration

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

// With timeout_commit = "0s", a proposer does not wait for the last votes, so many commits lack a healthy validator.
func TestTheFirstLineOfStatusOnAChainWithLateVotes(t *testing.T) {
	const readings, tolerated = 20, 1
	w, n, g := onChain(t, localnet.Options{BlockTime: -1, SignedBlocksWindow: 10000}, nil)
	n.WaitHeight(0, census.HistoryWindow)
	w.must(t, "run", "first", map[string]string{"VALIDATORS": "4"})
	kubeconfig := w.front(t, "rollcall", g.URL)
	requireFirstLine := func(want string) {
		t.Helper()
		var wrong []string
		for range readings {
			n.WaitHeight(0, n.Height(0)+3)
			out, err := w.runPlugin(t, kubeconfig, "status")
			require.NoError(t, err, out)
			if !strings.HasPrefix(out, want+"\n") {
				wrong = append(wrong, out)
			}
		}
		t.Logf("%d of %d readings begin with %q", readings-len(wrong), readings, want)
		require.LessOrEqual(t, len(wrong), tolerated, strings.Join(wrong, "\n"))
	}

	since := n.Height(0)
	requireFirstLine("All 4 validators are signing. Any one of them can fail without halting the chain.")
	incomplete, until := 0, n.Height(0)
	for height := since; height < until; height++ {
		commit, err := n.View(0).Commit(t.Context(), height)
		require.NoError(t, err)
		if len(commit.Signers) < commit.Members {
			incomplete++
		}
	}
	t.Logf("%d of %d commits lack a vote", incomplete, until-since)
	require.Positive(t, incomplete, "no vote was late, so the readings show nothing")

	w.loseNode(t, n, 3, "validator-3")
	n.WaitHeight(0, n.Height(0)+2+census.MaxMissedCommits)
	requireFirstLine("3 of 4 validators are signing, and no other may fail. validator-3 is not signing. If one more validator fails, the chain halts.")
}
