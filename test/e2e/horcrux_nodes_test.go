//go:build e2e

package e2e

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

const horcruxSet, horcruxSelector = "statefulset/validator-3-node", "app.kubernetes.io/instance=validator-3"

var horcruxNodes = []string{"validator-3-node-0", "validator-3-node-1", "validator-3-node-2"}

// The three replicas of one StatefulSet sign for the fourth validator.
func nodesBehindHorcrux(t *testing.T, s *adoptSite) {
	signer := buildHorcrux(t)
	upgraded := plainImage(t, s, "v2", "DEMO_CHAIN_UPGRADES=v2")
	// Horcrux signs each node's votes separately, which takes over a second on a busy machine. A restart
	// still spans several blocks.
	address := s.startSets(t, signer, "3s", 1, 1, 1, len(horcruxNodes))[3].address(t)
	adoptHorcruxNodes(t, s)

	s.kubectl(t, "set", "env", horcruxSet, "EDITED=true")
	_, replaced := rollWhileSigning(t, s, address, fault.OK)
	require.ElementsMatch(t, horcruxNodes, replaced)
	good := s.kubectl(t, "get", horcruxSet, "-o", "jsonpath={.status.updateRevision}")
	requireRevision := func() {
		t.Helper()
		for _, p := range s.listPods(t, horcruxSelector) {
			require.Equal(t, good, revisionOf(&p), p.Name)
		}
	}
	requireRevision()

	// An isolated node is ready and reports the key, and the other nodes' signatures must not prove it.
	for _, flags := range []string{crashingFlag, strings.Join(isolatingArgs, " ")} {
		s.kubectl(t, "set", "env", horcruxSet, "FLAGS="+flags)
		out, replaced := rollWhileSigning(t, s, address, fault.TimedOut, "--ready-timeout=40s")
		require.Contains(t, out, "was rolled back")
		require.Len(t, replaced, 1)
		requireRevision()
	}
	s.kubectl(t, "set", "env", horcruxSet, "FLAGS-")

	pods, height := s.podUIDs(t), s.planUpgrade(t, "v2", 20)
	s.audit.plannedHalts = append(s.audit.plannedHalts, height)
	t.Log(s.run(t, fault.OK, "upgrade", upgraded))
	s.requireAllRestarted(t, pods)
	s.requireImage(t, upgraded)
	requireNodesAbove(t, s, height)
	s.awaitHealthy(t)
	s.awaitReady(t, metav1.ConditionTrue)
}

func adoptHorcruxNodes(t *testing.T, s *adoptSite) {
	t.Helper()
	require.Contains(t, s.adopt(t), "get one consensus key from a remote signer")
	require.Contains(t, s.run(t, fault.OK, "adopt", "--yes"), "Nothing to add")
	s.awaitReady(t, metav1.ConditionTrue)
	s.rollcall(t, "verify")

	n, signsFor := s.resource(t), map[string]string{}
	for _, node := range n.Spec.Workload.Nodes {
		if node.SignsFor != "" {
			signsFor[node.Name] = node.SignsFor
		}
	}
	require.Equal(t, map[string]string{horcruxNodes[1]: horcruxNodes[0], horcruxNodes[2]: horcruxNodes[0]}, signsFor)
	var powers []int64
	for _, e := range n.Status.Roster {
		powers = append(powers, e.Power)
	}
	require.Equal(t, []int64{100, 100, 100, 100}, powers)

	status := s.run(t, fault.OK, "status")
	t.Log(status)
	require.Contains(t, status, "4 in consensus, 4 signing")
	for _, name := range horcruxNodes {
		require.Contains(t, status, name+": ready and synced")
	}
}

// rollWhileSigning runs a roll during which at most one node behind Horcrux may be down, and their key
// must sign every block. It returns the output, and the names of the pods that were replaced.
func rollWhileSigning(t *testing.T, s *adoptSite, address string, want fault.Code, flags ...string) (out string, replaced []string) {
	t.Helper()
	pods, from := s.podUIDs(t), s.height(t)
	next := from
	s.onPoll = func() {
		ready := slices.DeleteFunc(s.listPods(t, horcruxSelector), func(p corev1.Pod) bool { return !isReady(&p) })
		require.GreaterOrEqual(t, len(ready), len(horcruxNodes)-1, "ready nodes behind Horcrux")
		if next < s.audit.height {
			var missed []int64
			missed, next = s.missedBlocks(t, address, next)
			require.Empty(t, missed, "blocks without the signature of Horcrux")
		}
	}
	defer func() { s.onPoll = nil }()
	out = s.run(t, want, append([]string{"roll"}, flags...)...)
	t.Log(out)
	requireNodesAbove(t, s, s.height(t)-5)
	s.awaitHealthy(t)
	t.Logf("Horcrux has signed every block from %d to %d", from, next-1)
	for name, uid := range s.podUIDs(t) {
		if uid != pods[name] {
			replaced = append(replaced, name)
		}
	}
	return out, replaced
}

// requireNodesAbove checks each node behind Horcrux, because the validator's signatures prove only one.
func requireNodesAbove(t *testing.T, s *adoptSite, height int64) {
	t.Helper()
	for _, name := range horcruxNodes {
		status, err := s.node(name).Status(t.Context())
		require.NoError(t, err, name)
		require.True(t, status.Height > height && status.VotingPower > 0, "%s is not a validator's node above height %d: %+v", name, height, status)
	}
}
