//go:build e2e

package e2e

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// operatePlain adopts and rolls a plain network, then two more rolls, an upgrade and a recovery.
func operatePlain(t *testing.T, s *adoptSite) { operateWithLimits(t, s) }

// The node of validator-1 needs longer to start than the runs' limits, which are scaled down.
func operateWithSlowStart(t *testing.T, s *adoptSite) {
	operateWithLimits(t, s, "--ready-timeout=30s", "--trouble-after=10s")
}

func operateWithLimits(t *testing.T, s *adoptSite, limits ...string) {
	t.Helper()
	operate := func(args ...string) {
		t.Helper()
		pods := s.podUIDs(t)
		out := s.run(t, fault.OK, slices.Concat(args, limits)...)
		t.Log(out)
		require.NotContains(t, out, "rolling back")
		s.requireAllRestarted(t, pods)
		s.awaitHealthy(t)
	}
	require.Contains(t, s.adopt(t), "ClusterIP", "the advice for peers by pod DNS name")
	operate("roll")
	operate("roll", "--without-argo")
	s.changeTemplate(t)
	operate("roll", "--without-argo")

	upgraded := plainImage(t, s, "v2", "DEMO_CHAIN_UPGRADES=v2")
	s.audit.plannedHalts = append(s.audit.plannedHalts, s.planUpgrade(t, "v2", 40))
	operate("upgrade", upgraded, "--without-argo")
	s.requireImage(t, upgraded)

	fixed := plainImage(t, s, "fixed", "DEMO_CHAIN_UPGRADES=v2", "FIXED=true")
	height := foreignPanic(t, s)
	operate("recover", "--image", fixed, "--without-argo", "--yes")
	s.requireImage(t, fixed)
	require.Greater(t, s.height(t), height)
	s.awaitReady(t, metav1.ConditionTrue)
	require.NotEqual(t, metav1.ConditionTrue, s.condition(t, v1alpha1.ConditionStalled))
}

// With this setting a node does not start on a halted chain, so the upgrade must be refused before its height.
func doubleSignCheck(t *testing.T, s *adoptSite) {
	require.Contains(t, s.adopt(t), "double_sign_check_height")
	upgraded := plainImage(t, s, "v2", "DEMO_CHAIN_UPGRADES=v2")
	s.planUpgrade(t, "v2", 100000)

	pods := s.podUIDs(t)
	refusal := s.run(t, fault.Refused, "upgrade", upgraded, "--without-argo")
	t.Log(refusal)
	require.Contains(t, refusal, "set it to 0 in the pod template, then run: kubectl rollcall roll")
	require.Equal(t, pods, s.podUIDs(t))

	s.kubectl(t, "set", "env", "statefulset/validator", "FLAGS=--consensus.double_sign_check_height 0")
	s.rollcall(t, "roll", "--without-argo")
	s.audit.plannedHalts = append(s.audit.plannedHalts, s.planUpgrade(t, "v2", 40))
	s.rollcall(t, "upgrade", upgraded, "--without-argo")
	s.requireImage(t, upgraded)
	s.awaitHealthy(t)
}
