//go:build e2e && soak

package interactions

import (
	"context"
	"crypto/sha256"
	"fmt"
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

// The audit in chain_test.go checks for double signatures (I1), halts (I2) and jailings (I3).

// stake is a validator of x/staking. Its moniker is its name.
type stake struct {
	Description struct{ Moniker string }
	Status      string
	Tokens      int64                `json:",string"`
	Key         struct{ Key []byte } `json:"consensus_pubkey"`
}

func (v stake) staked() bool { return v.Tokens > 0 }

func (v stake) bonded() bool { return v.Status == "BOND_STATUS_BONDED" }

func (v stake) address() string {
	sum := sha256.Sum256(v.Key.Key)
	return fmt.Sprintf("%X", sum[:20])
}

// checkStakes reads the stakes, and checks that each movement was requested (I4). It reports false
// if the node does not answer.
func (s *soak) checkStakes(t *testing.T) bool {
	t.Helper()
	s.polledAt = time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), requestTimeout)
	defer cancel()
	var answer struct{ Validators []stake }
	// A node that lags would show a movement in reverse.
	if height, err := s.chain().Height(ctx); err != nil || height < s.stakesHeight {
		return false
	}
	if s.chain().REST(ctx, "cosmos/staking/v1beta1/validators", &answer) != nil {
		return false
	}
	previous := s.stakes
	s.stakes, s.stakesHeight = map[string]stake{}, s.audit.height
	for _, v := range answer.Validators {
		s.stakes[v.Description.Moniker] = v
	}
	for ordinal := range soakCandidates {
		switch name := validator(ordinal); {
		case previous == nil || previous[name].staked() == s.stakes[name].staked():
		case s.stakes[name].staked():
			require.True(t, s.AllowsStake(name), "I4: Rollcall has staked %s without a request", name)
		default:
			require.True(t, s.AllowsUnstake(name), "I4: Rollcall has unstaked %s without a request", name)
			require.GreaterOrEqual(t, s.staked(), s.Lowest, "I4: staked validators after Rollcall has unstaked %s", name)
		}
	}
	return true
}

func (s *soak) staked() (n int) {
	for _, v := range s.stakes {
		if v.staked() {
			n++
		}
	}
	return n
}

// quorum reports whether the bonded validators for which up reports true have more than two thirds of the power.
func (s *soak) quorum(up func(ordinal int) bool) bool {
	var total, live int64
	for ordinal := range soakCandidates {
		if v := s.stakes[validator(ordinal)]; v.bonded() {
			if total += v.Tokens; up(ordinal) {
				live += v.Tokens
			}
		}
	}
	return 3*live > 2*total
}

// checkStops checks that Rollcall has deleted no pod without which the chain has no quorum (I2).
func (s *soak) checkStops(t *testing.T) {
	t.Helper()
	for _, stop := range s.observer.takeStops() {
		// The old binary stops at the upgrade height, and a broken template does not sign.
		stopped := s.upgradeHeight > 0 && s.audit.height >= s.upgradeHeight-1 && imageOf(stop.pod) == s.image
		if stopped || broken(stop.pod) || slices.Contains(s.deleted, stop.pod.UID) {
			continue
		}
		with := func(ordinal int) bool { return !slices.Contains(stop.down, s.podName(ordinal)) }
		without := func(ordinal int) bool { return with(ordinal) && s.podName(ordinal) != stop.pod.Name }
		require.False(t, s.quorum(with) && !s.quorum(without), "I2: pod %s was deleted while %v were down", stop.pod.Name, stop.down)
	}
}

// checkSuccess checks a command that has exited 0 (I5).
func (s *soak) checkSuccess(t *testing.T, c *command) {
	t.Helper()
	s.until(t, "the stakes after "+c.reason, func() bool { return s.auditChain(t.Context(), t) == nil && s.checkStakes(t) })
	a := c.action
	if a.Kind == history.Upgrade {
		require.True(t, s.upgradeHeight > 0 && s.audit.height > s.upgradeHeight, "I5: upgrade exits 0 before the first block after the upgrade")
	}
	if c.edits != s.edits || slices.Contains(s.movedOut[:], true) {
		return // the user has changed the request, or a key is in another network
	}
	switch v := s.stakes[validator(a.Validator)]; {
	case a.Kind == history.Scale:
		require.Equal(t, a.N, s.staked(), "I5: staked validators after scale exits 0")
	case a.Kind == history.Remove, a.Kind == history.Replace:
		require.False(t, v.staked(), "I5: %s exits 0, but the validator is staked", a.Kind)
	case a.Kind == history.Reinstate:
		require.True(t, v.staked(), "I5: reinstate exits 0, but the validator is not staked")
	case a.Kind == history.Rotate && v.staked() && s.released[a.Validator] == nil:
		require.Equal(t, parseKey(t, s.secret(t, a.Validator).Data[privateEntry]).Address, v.address(), "I5: the chain's key after rotate exits 0")
	case c.cmd.Args[3] == "roll":
		s.checkRolled(t, a)
	}
}

// checkRolled checks that the pods of a roll have their StatefulSet's template.
func (s *soak) checkRolled(t *testing.T, a history.Action) {
	t.Helper()
	for ordinal := range soakCandidates {
		pod := s.findPod(t, ordinal)
		if pod == nil || s.faulted[ordinal] || !s.stakes[validator(ordinal)].staked() || a.Kind == history.RollOne && ordinal != a.Validator {
			continue
		}
		set, err := s.kube.AppsV1().StatefulSets(s.namespace).Get(t.Context(), metav1.GetControllerOf(pod).Name, metav1.GetOptions{})
		require.NoError(t, err)
		require.Equal(t, set.Status.UpdateRevision, revisionOf(pod), "I5: revision of pod %s after roll exits 0", pod.Name)
	}
}

const (
	// recoveryTime is how long a stranded validator gets to come back after the last fault.
	recoveryTime = 60 * time.Second
	// failedRepairs is the number of reconciliations with work after which Stalled is the outcome.
	failedRepairs = 2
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
	for stalls := 0; ; {
		require.True(t, time.Now().Before(deadline), "I6: the network does not settle")
		calm, before := s.calm(t), s.resource(t).Status.LastOperation
		s.reconcile(t)
		after := s.resource(t).Status.LastOperation
		if stalls++; s.condition(t, v1alpha1.ConditionStalled) != metav1.ConditionTrue {
			stalls = 0
		}
		idle := after.Token == before.Token && after.Phase == before.Phase
		if calm && s.calm(t) && !s.locked(t) && (idle || stalls >= failedRepairs) {
			break
		}
	}
	s.checkSettled(t)
	t.Logf("height %d: settled with %d validators; Ready=%s Drifted=%s Stalled=%s", s.audit.height, s.staked(),
		s.condition(t, v1alpha1.ConditionReady), s.condition(t, v1alpha1.ConditionDrifted), s.condition(t, v1alpha1.ConditionStalled))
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
