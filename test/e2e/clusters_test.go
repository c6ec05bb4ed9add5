//go:build e2e

package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// clustersGap is the time between two blocks that counts as a halt. An absent proposer costs two seconds.
const clustersGap = 15 * time.Second

// start creates a chain with a validator in each of four clusters, and adopts it.
func (s *clustersSite) start(t *testing.T) {
	t.Helper()
	s.startChain(t, memberNames...)
	pods := s.podUIDs(t)
	s.script(t, "connect")
	s.adopt(t)
	s.awaitReady(t)
	require.Equal(t, pods, s.podUIDs(t), "pods after the adoption")
}

// auditGaps returns the check that the chain has not paused during a scenario.
func (s *clustersSite) auditGaps(t *testing.T) func() {
	t.Helper()
	from := s.height(t)
	return func() {
		s.awaitReady(t)
		gap := s.longestGap(t, from)
		require.Less(t, gap, clustersGap, "the longest time without a block")
		t.Logf("blocks %d to %d have no double signature, and at most %.1f s between them", from, s.audit.height, gap.Seconds())
	}
}

// close leaves the chain running, because the next one replaces it.
func (s *clustersSite) close(t *testing.T) {
	t.Helper()
	if t.Failed() {
		s.logMembers(t)
	}
}

func clustersAdoption(t *testing.T, s *clustersSite) {
	require.Zero(t, s.transactions(t))
	for _, m := range memberNames {
		for ordinal, want := range memberNames {
			require.Equal(t, want, s.in[m].rosterEntry(t, ordinal).Cluster, "the roster in member %s", m)
		}
	}
	recorder{network: s.network}.record(t, "status-clusters", fault.OK, "status --context b")
	s.run(t, "a", fault.OK, "doctor")
	s.run(t, "d", fault.OK, "verify")
}

// The run starts in a member without a watcher.
func clustersRoll(t *testing.T, s *clustersSite) {
	s.stageTemplate(t)
	s.onPoll = func() {
		ready := 0
		for _, p := range s.listPods(t, validatorSelector) {
			if isReady(&p) {
				ready++
			}
		}
		require.GreaterOrEqual(t, ready, s.validators-1, "ready validators")
	}
	s.run(t, "c", fault.OK, "roll")
	s.onPoll = nil
	require.True(t, s.rolled(t), "whether every pod has the new template")
}

// voteUpgrade loads the next release into every member, and has the chain plan its upgrade.
func (s *clustersSite) voteUpgrade(t *testing.T) (image string, height int64) {
	t.Helper()
	name := fmt.Sprint("v", len(s.upgrades)+2)
	s.upgrades, image = append(s.upgrades, name), chainRepository+":"+name
	archive := buildImage(t, image, binary(t, "demo-chain"), "--env", "DEMO_CHAIN_UPGRADES="+strings.Join(s.upgrades, " "))
	for _, m := range memberNames {
		onMember(t, m, "load", archive)
	}
	if s.operator == "" {
		s.importOperator(t, string(s.secret(t, 0).Data[mnemonicEntry]))
	}
	height = s.planUpgrade(t, name, leadBlocks)
	s.audit.plannedHalts = append(s.audit.plannedHalts, height)
	return image, height
}

func clustersUpgrade(t *testing.T, s *clustersSite) {
	image, height := s.voteUpgrade(t)
	s.run(t, "b", fault.OK, "upgrade", image)
	require.Greater(t, s.height(t), height, "success was reported before the upgrade height")
	s.requireImage(t, image)
}

// The run stakes a validator whose node and keys are in another member.
func clustersScaleUp(t *testing.T, s *clustersSite) {
	s.script(t, "node", "4", "a")
	s.adopt(t, "--spare", adoptedName(4))
	transactions := s.transactions(t)
	s.run(t, "d", fault.OK, "scale", "5")
	require.Contains(t, s.validatorSet(t), s.rosterEntry(t, 4).Address)
	require.Equal(t, "a", s.rosterEntry(t, 4).Cluster)
	require.Equal(t, transactions+1, s.transactions(t))
}
