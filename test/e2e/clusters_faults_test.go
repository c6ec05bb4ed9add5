//go:build e2e

package e2e

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// The validator in d signs while nothing can see its pod.
func clustersCutAPIServer(t *testing.T, s *clustersSite) {
	pods, transactions := s.podUIDs(t), s.transactions(t)
	s.cut(t, "d", "--api-server")
	for _, p := range []*invocation{s.submit(t, "roll"), s.submit(t, "handover", adoptedName(3), "--to", "c", "--context", "c")} {
		require.NotEqual(t, fault.OK, s.exitCode(t, p))
		require.Contains(t, p.output.String(), "cannot read cluster d")
		t.Log(p.output.String())
	}
	s.until(t, "a watcher to report the member", func() bool {
		return meta.FindStatusCondition(s.resource(t).Status.Conditions, v1alpha1.ConditionReady).Reason == v1alpha1.ReasonClusterUnknown
	})
	require.True(t, s.rosterEntry(t, 3).Signing, "the status must not report the validator as stopped")
	require.Contains(t, s.run(t, "b", fault.OK, "status"), adoptedName(3))
	s.awaitHealthy(t)
	require.Len(t, s.listPods(t, validatorSelector), len(pods)-1, "pods outside of d")

	s.heal(t, "d")
	require.Equal(t, pods, s.podUIDs(t))
	require.Equal(t, transactions, s.transactions(t))
}

// Member a is lost with the run, a watcher and a validator, while the run restarts the validator in c.
func clustersLostCluster(t *testing.T, s *clustersSite) {
	const restarting, ttl = 2, 45
	// With the policy report, which adopt sets, reconcile finishes a restart but not the rest of a roll.
	s.patchResource(t, fmt.Sprintf(`{"spec": {"drift": {"policy": "restore"}, "lock": {"ttlSeconds": %d}}}`, ttl))
	s.stageTemplate(t)
	old, b := s.pod(t, restarting), s.in["b"]
	p := s.submit(t, "roll")
	s.during(t, p, "the restart in c", func() bool { return s.podUIDs(t)[old.Name] != old.UID })
	s.cut(t, "a")
	require.NotNil(t, b.rosterEntry(t, restarting).Transition, "the cut came too late")
	require.EqualValues(t, ttl, b.resource(t).Spec.Lock.TTLSeconds, "the edit in the lost member")

	// Only half of the power is connected until the new pod runs.
	halted := s.height(t)
	s.audit.plannedHalts = append(s.audit.plannedHalts, halted+1)
	s.awaitPod(t, restarting, "to be ready", func(p *corev1.Pod) bool { return isReady(p) && p.UID != old.UID })
	pods, readyAt := s.podUIDs(t), time.Now()
	s.until(t, "new blocks", func() bool {
		require.Less(t, time.Since(readyAt), haltThreshold, "three quarters of the power are connected")
		return s.audit.height > halted+3
	})
	s.until(t, "the watcher in b to finish the restart", func() bool { return b.rosterEntry(t, restarting).Transition == nil })
	require.Equal(t, pods, s.podUIDs(t), "the chain cannot spare another validator")
	s.run(t, "b", fault.OK, "status")

	s.heal(t, "a")
	t.Logf("the first run exits with %d:\n%s", s.exitCode(t, p), &p.output)
	s.until(t, "the rest of the roll, without a further command", func() bool { return s.rolled(t) })
}

// An upgrade continues in the members that answer, and is finished in the last member when that returns.
func clustersPartialUpgrade(t *testing.T, s *clustersSite) {
	image, height := s.voteUpgrade(t)
	p := s.submit(t, "upgrade", image)
	s.during(t, p, "the plan of the upgrade", func() bool {
		o := s.resource(t).Status.LastOperation
		return o != nil && o.Phase == v1alpha1.OperationRunning && o.Plan != ""
	})
	s.cut(t, "d", "--api-server")
	require.Less(t, s.height(t), height-1, "the cut came too late")
	s.until(t, "blocks after the upgrade", func() bool { return s.audit.height > height+3 })
	s.requireImage(t, image)
	s.during(t, p, "the end of the Job's first attempt", func() bool { return s.resource(t).Status.LastOperation.Phase == v1alpha1.OperationFailed })
	require.Contains(t, s.resource(t).Status.LastOperation.Message, "cluster d cannot be read")

	s.heal(t, "d")
	s.requireExit(t, p, fault.OK)
	s.requireImage(t, image)
}
