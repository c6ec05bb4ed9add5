package plan_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestWhichValidatorsNeedATransactionOrAWait(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		status                         chain.Status
		member, joins, leaves, settles bool // it joins if it is desired, and leaves if it is not
	}{
		"a spare node":                 {status: chain.Unstaked, joins: true},
		"a member":                     {status: chain.Bonded, member: true, leaves: true},
		"a jailed validator":           {status: chain.Jailed, joins: true, leaves: true},
		"one that waits for a place":   {status: chain.Waiting, joins: true, leaves: true},
		"one that has moved away":      {status: chain.Moved},
		"one that is about to join":    {status: chain.Bonded, leaves: true, settles: true},
		"a member that is unstaking":   {status: chain.Unstaking, member: true, settles: true},
		"a member without a stake":     {status: chain.Unstaked, member: true, settles: true},
		"a member that is just jailed": {status: chain.Jailed, member: true, leaves: true, settles: true},
	} {
		f, desired := running(0).add(0, c.status), roster.Ordinals{0}
		if c.member {
			f.in(0, 1)
		}
		require.Equal(t, c.joins, len(plan.JoiningValidators(f.Census, desired)) > 0, name)
		require.Equal(t, c.leaves, len(plan.LeavingValidators(f.Census, nil)) > 0, name)
		require.Equal(t, c.settles, len(plan.EnteringOrLeavingValidators(f.Census)) > 0, name)
		require.Empty(t, plan.JoiningValidators(f.Census, nil), name)
		require.Empty(t, plan.LeavingValidators(f.Census, desired), name)
	}
}

func TestOnlyAManualUnstakeKeepsAValidatorFromJoining(t *testing.T) {
	t.Parallel()
	for status, joins := range map[chain.Status]bool{chain.Unstaked: false, chain.Jailed: true} {
		f := running(0).add(0, status)
		f.Validators[0].IsChangedManually = true
		require.Equal(t, joins, len(plan.JoiningValidators(f.Census, roster.Ordinals{0})) > 0, status)
	}
}

func TestARemovalNeedsAConfirmationIfOthersHaveDelegated(t *testing.T) {
	t.Parallel()
	protected, c := network(func(s *v1alpha1.SafetySpec) { s.ProtectDelegations = true }), running(4).Census
	require.NoError(t, plan.CheckDelegationsProtected(network(), c, first(t, 3)))
	require.ErrorContains(t, plan.CheckDelegationsProtected(protected, c, first(t, 3)), "spec.safety.protectDelegations is set")
	require.NoError(t, plan.CheckDelegationsProtected(protected, c, first(t, 4)))

	c.Get(3).Delegated = "20stake"
	require.ErrorContains(t, plan.CheckDelegationsProtected(network(), c, first(t, 3)), "other accounts have delegated 20stake to validator-3")
	require.NoError(t, plan.CheckDelegationsProtected(network(), c, first(t, 4)))
	c.Get(3).StakingRecord.Status = chain.Tombstoned
	require.NoError(t, plan.CheckDelegationsProtected(protected, c, first(t, 3)))
}

func TestAScaleUpUnjailsOnlyWithTheSetting(t *testing.T) {
	t.Parallel()
	withPod, withoutPod := *running(0).add(0, chain.Jailed).Get(0), census.Validator{StakingRecord: chain.StakingRecord{Status: chain.Jailed}}
	_, err := plan.JoinTransaction(network(), withPod)
	require.ErrorContains(t, err, "fix the cause")
	_, err = plan.JoinTransaction(network(), withoutPod)
	require.ErrorContains(t, err, "to start its pod")
	transaction, err := plan.JoinTransaction(network(func(s *v1alpha1.SafetySpec) { s.Unjail = true }), withoutPod)
	require.NoError(t, err)
	require.Equal(t, "unjail", transaction)
}

func TestOnlyTheMembersOfABatchCountForARepeatedUnstake(t *testing.T) {
	t.Parallel()
	err := plan.CheckResend(network(), running(5).silent(0).add(5, chain.Unstaking).Census, v1alpha1.TxUnstake, roster.Ordinals{5}, 0)
	require.NoError(t, err, "the validator has left the set")
}
