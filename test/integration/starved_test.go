//go:build integration && long

package integration

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

// A validator has recovered if it signs leastSigned of sampleBlocks blocks.
const sampleBlocks, leastSigned = 40, 36

// signatures returns a validator's next sampleBlocks commits, with # for each that it has signed.
func signatures(t *testing.T, n *localnet.Network, ordinal int) string {
	t.Helper()
	from := n.Height(0)
	n.WaitHeight(0, from+sampleBlocks)
	votes := []byte(strings.Repeat(".", sampleBlocks))
	for i := range votes {
		if n.Signed(t, n.Node(ordinal).ConsensusAddress, from+int64(i)) {
			votes[i] = '#'
		}
	}
	t.Logf("validator-%d from height %d: %s", ordinal, from, votes)
	return string(votes)
}

// pauseRollout keeps Kubernetes from restarting pods for a new template, as a first run would.
func pauseRollout(t *testing.T, w *world) {
	t.Helper()
	const paused = `{"spec":{"updateStrategy":{"type":"RollingUpdate","rollingUpdate":{"partition":1000}}}}`
	sets := w.Admin().AppsV1().StatefulSets(w.NS)
	all, err := sets.List(t.Context(), metav1.ListOptions{})
	require.NoError(t, err)
	for _, set := range all.Items {
		_, err := sets.Patch(t.Context(), set.Name, types.MergePatchType, []byte(paused), metav1.PatchOptions{})
		require.NoError(t, err)
	}
}

// rollStarvedTemplate requires that the roll ends at its first validator, and returns that validator.
func rollStarvedTemplate(t *testing.T, w *world) (ordinal int) {
	t.Helper()
	w.annotate(t, "starved", "yes")
	before := w.pods(t, 4)
	e := w.run(t, "run", "starved", map[string]string{"OPERATION": "roll"})
	t.Log(e.log)
	e.is(t, int(fault.TimedOut), "signed too few blocks with the new pod template and was rolled back")
	after := w.pods(t, 4)
	require.Equal(t, 1, changed(before, after), "the other validators keep their pods")
	for i := range after {
		require.Empty(t, w.pod(t, i).Annotations["starved"])
		if before[i] != after[i] {
			ordinal = i
		}
	}
	return ordinal
}

func TestAStarvedTemplateIsRolledBack(t *testing.T) {
	w, n, _ := onChain(t, localnet.Options{BlockTime: time.Second, SignedBlocksWindow: 400}, nil)
	w.limit, w.starvedPause = 5*time.Minute, 2600*time.Millisecond
	n.WaitHeight(0, 12)
	pauseRollout(t, w)
	nodesOfPods(t, w, n, 4)
	ordinal := rollStarvedTemplate(t, w)
	require.GreaterOrEqual(t, strings.Count(signatures(t, n, ordinal), "#"), leastSigned)
}

// A chain with timeout_commit = "0s" keeps the CPUs busy, so the test is not parallel.
func TestRollsWithoutTimeoutCommit(t *testing.T) {
	w, n, _ := onChain(t, localnet.Options{BlockTime: -1, SignedBlocksWindow: 20000}, nil)
	// This chain waits up to 3 s for each proposer. After a shorter pause, the node may have missed almost no block.
	w.limit, w.starvedPause = 5*time.Minute, 6600*time.Millisecond
	n.WaitHeight(0, 70)
	pauseRollout(t, w)
	nodesOfPods(t, w, n, 4)

	t.Run("a starved template", func(t *testing.T) {
		ordinal := rollStarvedTemplate(t, w)
		// Here a healthy validator also misses a tenth of the commits or more, so one sample may fall short.
		n.Eventually("the validator recovers", func(context.Context) error {
			if votes := signatures(t, n, ordinal); strings.Count(votes, "#") < leastSigned {
				return fmt.Errorf("its signatures are %s", votes)
			}
			return nil
		})
	})
	w.annotate(t, "starved", "no")

	for i := range 10 {
		version := strconv.Itoa(i + 1)
		t.Run("good template "+version, func(t *testing.T) {
			w.annotate(t, "version", version)
			w.must(t, "run", "good-"+version, map[string]string{"OPERATION": "roll"})
			for o := range 4 {
				require.Equal(t, version, w.pod(t, o).Annotations["version"])
			}
		})
	}
}
