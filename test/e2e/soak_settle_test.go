//go:build e2e

package e2e

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/test/chainview"
	"github.com/rollcall-dev/rollcall/test/history"
)

const (
	// recoveryTime is how long a stranded validator gets to come back after the last fault.
	recoveryTime = 60 * time.Second
	// failedRepairs is the number of reconciliations with work after which Stalled is the outcome.
	failedRepairs = 2
	// driftChecks is the number of reconciliations without work after which Drifted is the outcome.
	driftChecks = 3
)

func (s *soak) halted() bool { return time.Since(s.audit.grewAt) > haltThreshold }

// absent returns the bonded validators that have signed none of the last blocks.
func (s *soak) absent(t *testing.T) (ordinals []int) {
	t.Helper()
	var signers []string
	s.query(t, "the last commits", func(ctx context.Context, node chainview.Node) error {
		for height := s.audit.height - 4; height < s.audit.height; height++ {
			commit, err := node.Commit(ctx, height)
			if err != nil {
				return err
			}
			signers = append(signers, commit.Signers...)
		}
		return nil
	})
	for ordinal := range soakCandidates {
		if v := s.stakes[validator(ordinal)]; v.bonded() && !slices.Contains(signers, v.address()) {
			ordinals = append(ordinals, ordinal)
		}
	}
	return ordinals
}

// calm reports whether nothing changes any more unless Rollcall acts.
func (s *soak) calm(t *testing.T) bool {
	t.Helper()
	recovered := time.Since(s.disturbedAt) > recoveryTime
	if time.Since(s.audit.grewAt) > requestTimeout {
		return recovered && time.Since(s.audit.grewAt) > 2*haltThreshold
	}
	if s.upgradeHeight > 0 && s.audit.height <= s.upgradeHeight {
		return false
	}
	// Any other validator comes back or is jailed.
	return !slices.ContainsFunc(s.absent(t), func(ordinal int) bool { return !recovered || !s.stranded(t, ordinal) })
}

// settle lets the commands and faults end, runs reconcile until it has nothing to do, and checks the result.
func (s *soak) settle(t *testing.T) {
	t.Helper()
	s.until(t, "the end of the commands and faults", func() bool { return len(s.tasks) == 0 })
	deadline := time.Now().Add(2 * limit)
	for stalls, idle := 0, 0; ; {
		require.True(t, time.Now().Before(deadline), "I6: the network does not settle")
		calm, before := s.calm(t), s.resource(t).Status.LastOperation
		s.reconcile(t)
		after := s.resource(t).Status.LastOperation
		stalls++
		if s.condition(t, v1alpha1.ConditionStalled) != metav1.ConditionTrue {
			stalls = 0
		}
		idle++
		if after.Token != before.Token || after.Phase != before.Phase || !calm {
			idle = 0
		}
		done := idle >= driftChecks || idle > 0 && s.condition(t, v1alpha1.ConditionDrifted) != metav1.ConditionTrue
		if calm && s.calm(t) && !s.locked(t) && (done || stalls >= failedRepairs) {
			break
		}
	}
	t.Logf("height %d: settled with %d validators", s.audit.height, s.staked())
	for _, c := range s.resource(t).Status.Conditions {
		if c.Type == v1alpha1.ConditionReady || c.Status == metav1.ConditionTrue {
			t.Logf("%s=%s: %s", c.Type, c.Status, c.Message)
		}
	}
	s.checkSettled(t)
}

func (s *soak) locked(t *testing.T) bool {
	t.Helper()
	return s.kubectl(t, "get", v1alpha1.LockResource.GroupResource().String(), "-o", "jsonpath={.items[*].spec.holder}") != ""
}

// checkSettled checks the state in which reconcile leaves the network.
func (s *soak) checkSettled(t *testing.T) {
	t.Helper()
	n := s.resource(t)
	holds := func(condition string) bool { return s.condition(t, condition) == metav1.ConditionTrue }
	stalled := holds(v1alpha1.ConditionStalled)
	for _, e := range n.Status.Roster {
		require.True(t, e.Transition == nil || stalled, "I6: validator %d has a pending transition, and Stalled is not set", e.Ordinal)
	}
	if s.halted() {
		require.False(t, holds(v1alpha1.ConditionReady), "I5: Ready is true on a halted chain")
		// The chain halts at the upgrade height by design, and stays there if Rollcall has accepted no image.
		unprepared := s.upgradeHeight > 0 && s.audit.height >= s.upgradeHeight-1 && len(n.Spec.Upgrades) == 0
		require.True(t, unprepared || !s.quorum(func(ordinal int) bool { return !s.stranded(t, ordinal) }), "I2: the chain stays halted at height %d", s.audit.height)
		return
	}
	absent := s.absent(t)
	require.True(t, len(absent) == 0 || !holds(v1alpha1.ConditionReady), "I5: Ready is true, but validators %v do not sign", absent)
	if !stalled && !holds(v1alpha1.ConditionDrifted) {
		require.NotEqual(t, v1alpha1.OperationRunning, n.Status.LastOperation.Phase, "I6: phase of the last operation, which no condition reports")
		if !slices.Contains(s.movedOut[:], true) {
			require.Equal(t, int(n.Status.Wanted), s.staked(), "I6: staked validators, which no condition reports")
		}
	}
	if len(absent) == 0 && !stalled {
		s.checkRestartable(t)
	}
}

// checkRestartable deletes a pod, which must come back and sign (I7).
func (s *soak) checkRestartable(t *testing.T) {
	t.Helper()
	for ordinal := range soakCandidates {
		pod := s.findPod(t, ordinal)
		if pod == nil || !s.stakes[validator(ordinal)].bonded() || s.secretEdits[ordinal] > 0 {
			continue
		}
		set, err := s.kube.AppsV1().StatefulSets(s.namespace).Get(t.Context(), metav1.GetControllerOf(pod).Name, metav1.GetOptions{})
		require.NoError(t, err)
		onDelete := set.Spec.UpdateStrategy.Type == appsv1.OnDeleteStatefulSetStrategyType
		require.True(t, onDelete || !s.onDelete || ordinal >= history.InitialValidators, "I6: StatefulSet %s has lost its owner's OnDelete strategy", set.Name)
		// Under OnDelete, or without a rollback, a pod gets the user's template, however wrong it is.
		if s.noRollback || s.onDelete && set.Status.UpdateRevision != revisionOf(pod) {
			return
		}
		s.deleted = append(s.deleted, pod.UID)
		successor := s.deletePod(t, ordinal)
		require.False(t, broken(successor), "I7: pod %s comes back with a broken template", pod.Name)
		require.Equal(t, s.currentImage(), imageOf(successor), "I7: image of pod %s after a restart", pod.Name)
		from := s.height(t)
		s.until(t, "I7: signatures of "+pod.Name, func() bool { return s.audit.height > from+6 && !slices.Contains(s.absent(t), ordinal) })
		return
	}
}
