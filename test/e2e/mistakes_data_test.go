//go:build e2e

package e2e

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/doctor"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

const (
	scriptedHome = "/root/.demo"
	// claimBesideHome leaves the node's home in the container's own file system.
	claimBesideHome = "claimPath=/home/demo/.demo"
	dataCheck       = "data directory"
)

func visibleDataLoss(t *testing.T, s *scriptedSite) {
	assert.Contains(t, s.adoption, scriptedHome, "the warning of adopt")
	s.assertCheck(t, dataCheck, doctor.Failed, scriptedHome)
	pods := s.allowOneRestart(t)
	s.requireRefused(t, []string{"roll"}, scriptedHome)
	name, image := s.nextUpgrade(t)
	s.planUpgrade(t, name, distantUpgrade)
	s.requireRefused(t, []string{"upgrade", image}, scriptedHome)

	s.kubectl(t, "annotate", "vnet", s.namespace, "rollcall.dev/accept-data-loss="+validator(1)+","+validator(3))
	s.requireRefused(t, []string{"roll", validator(2)}, scriptedHome)
	s.operate(t, fault.OK, "roll", validator(3))
	s.awaitHealthy(t)
	s.requireOnlyRestarted(t, pods, 3)
}

// The home is on the claim, which only a restart can show.
func unknownHome(t *testing.T, s *scriptedSite) {
	name, image := s.nextUpgrade(t)
	height := s.planHalt(t, name)
	assertDataUnknown(t, s, "upgrade", image)
	s.upgrade(t, name, image, height)
	s.assertCheck(t, dataCheck, doctor.OK)
}

func dataLossInRoll(t *testing.T, s *scriptedSite) {
	loseData(t, s, fault.TimedOut, "roll")
	s.awaitHealthy(t)
}

// The chain stays halted at the upgrade height, and three nodes keep its history.
func dataLossInUpgrade(t *testing.T, s *scriptedSite) {
	name, image := s.nextUpgrade(t)
	s.planHalt(t, name)
	loseData(t, s, fault.Refused, "upgrade", image) // the Job of an upgrade is retried, and must risk no second node
	for _, u := range s.resource(t).Status.Upgrades {
		assert.False(t, u.Applied, "upgrade %s is recorded as applied", u.Name)
	}
}

// loseData requires that an operation stops at the first node, which starts again from the genesis.
func loseData(t *testing.T, s *scriptedSite, code fault.Code, operation ...string) {
	t.Helper()
	pods := s.allowOneRestart(t)
	assertDataUnknown(t, s, operation...)
	assert.Contains(t, s.operate(t, code, operation...), "lost its chain data")
	s.assertCheck(t, dataCheck, doctor.Failed)
	s.requireRefused(t, []string{"roll"})
	require.Len(t, s.replaced(t, pods), 1)
}

func assertDataUnknown(t *testing.T, s *scriptedSite, operation ...string) {
	t.Helper()
	assert.Contains(t, s.operate(t, fault.OK, append(operation, "--dry-run")...), "has not seen its data survive")
	s.assertCheck(t, dataCheck, doctor.Unknown)
}
