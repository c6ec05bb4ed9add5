//go:build e2e

package e2e

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/diag"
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
	s.assertCheck(t, dataCheck, diag.Failed, scriptedHome)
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

// The home is on the claim, which only an inspection can show.
func unknownHome(t *testing.T, s *scriptedSite) {
	name, image := s.nextUpgrade(t)
	height := s.planHalt(t, name)
	assertDataUnknown(t, s, "upgrade", image)
	s.upgrade(t, name, image, height)
}

// The home is an emptyDir or in the container, and only the start script shows that.
func hiddenDataLoss(t *testing.T, s *scriptedSite) {
	const problem = "no persistent volume has a blockstore.db"
	pods := s.allowOneRestart(t)
	assertDataUnknown(t, s, "roll")
	assert.Contains(t, s.operate(t, fault.Refused, "roll"), problem)
	s.assertCheck(t, dataCheck, diag.Failed, problem)
	name, image := s.nextUpgrade(t)
	s.planUpgrade(t, name, distantUpgrade)
	assert.Contains(t, s.operate(t, fault.Refused, "upgrade", image), problem)
	s.cancelUpgrade(t)
	require.Empty(t, s.replaced(t, pods))

	s.kubectl(t, "annotate", "vnet", s.namespace, "rollcall.dev/accept-data-loss="+validator(3))
	s.operate(t, fault.OK, "roll", validator(3))
	s.awaitHealthy(t)
	s.requireOnlyRestarted(t, pods, 3)
}

// The pods are restricted, hide their homes, and have ReadWriteOncePod claims that a scale-down would delete.
func scaleDownKeepsTheClaim(t *testing.T, s *scriptedSite) {
	s.kubectl(t, "label", "--overwrite", "namespace", s.namespace, "pod-security.kubernetes.io/enforce=restricted")
	s.kubectl(t, "patch", "vnet", s.namespace, "--type=merge", "-p", `{"spec":{"safety":{"minValidators":3,"faultBudget":0}}}`)
	assert.Contains(t, s.operate(t, fault.OK, "scale", "3"), "keys and volumes are kept")
	s.kubectl(t, "wait", "--for=delete", "pod/"+validator(3), "--timeout=2m")
	claim := s.kubectl(t, "get", "pvc", "data-"+validator(3), "-o", "jsonpath={.status.phase}{.metadata.ownerReferences}{.metadata.deletionTimestamp}")
	require.Equal(t, "Bound", strings.TrimSpace(claim))
}

func assertDataUnknown(t *testing.T, s *scriptedSite, operation ...string) {
	t.Helper()
	assert.Contains(t, s.operate(t, fault.OK, append(operation, "--dry-run")...), "inspects the volumes")
	s.assertCheck(t, dataCheck, diag.Unknown)
}
