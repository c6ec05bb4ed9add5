//go:build e2e

package e2e

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/test/history"
)

// The audit in audit_test.go checks for double signatures (I1), halts (I2) and jailings (I3).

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
			total += v.Tokens
			if up(ordinal) {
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
		if stopped || broken(stop.pod) || evictedFromLostNode(stop.pod) || slices.Contains(s.deleted, stop.pod.UID) {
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
