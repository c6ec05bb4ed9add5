//go:build e2e && foreign

package interactions

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// The node of validator-1 needs longer to start than the runs' limits, which are scaled down.
func TestForeignSlowStart(t *testing.T) {
	foreignLife(t, "slow", plainOptions{SlowPod: validator(1), SlowSeconds: 45}, "--ready-timeout=30s", "--trouble-after=10s")
}

func TestForeignParallel(t *testing.T) {
	foreignLife(t, "parallel", plainOptions{Policy: appsv1.ParallelPodManagement})
}

func TestForeignOrderedReady(t *testing.T) {
	foreignLife(t, "ordered", plainOptions{Policy: appsv1.OrderedReadyPodManagement})
}

// foreignLife installs Rollcall, adopts and rolls a plain network, then two more rolls, an upgrade and a recovery.
func foreignLife(t *testing.T, name string, o plainOptions, limits ...string) {
	t.Helper()
	t.Parallel()
	s := newPlainSite(t, name)
	defer s.close(t)
	startPlain(t, s, o)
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
	operate("recover", "--image", fixed, "--without-argo")
	s.requireImage(t, fixed)
	require.Greater(t, s.height(t), height)
	s.awaitReady(t, metav1.ConditionTrue)
	require.NotEqual(t, metav1.ConditionTrue, s.condition(t, v1alpha1.ConditionStalled))
}

// With this setting a node does not start on a halted chain, so the upgrade must be refused before its height.
func TestForeignDoubleSignCheck(t *testing.T) {
	t.Parallel()
	s := newPlainSite(t, "check")
	defer s.close(t)
	startPlain(t, s, plainOptions{Flags: "--consensus.double_sign_check_height 10"})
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
