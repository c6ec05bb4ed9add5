package plan_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestAnUnstakeIsRefusedIfItsSuccessorWouldUseTheFaultBudget(t *testing.T) {
	t.Parallel()
	f := running(5)
	f.WaitingValidators = []chain.SetMember{{Address: "NEXT", Power: 50}}
	_, err := plan.Make(network(), f.Census, string(operation.ScaleDown), first(t, 4), power)
	require.ErrorContains(t, err, "waiting validator NEXT (power 50) would take its place")
	require.ErrorContains(t, err, "two thirds of 450")
	require.ErrorContains(t, plan.CheckResend(network(), f.Census, v1alpha1.TxUnstake, roster.Ordinals{4}, 0), "waiting validator NEXT")

	p, err := plan.Make(network(budget(0)), f.Census, string(operation.ScaleDown), first(t, 4), power)
	require.NoError(t, err)
	require.Equal(t, quorum.Power{Total: 450, Live: 400}, p.Batches[0].After)
}

func TestEachSuccessorIsAdmittedOnce(t *testing.T) {
	t.Parallel()
	f := running(7)
	f.WaitingValidators = []chain.SetMember{{Address: "NEXT", Power: 30}, {Address: "LAST", Power: 10}}
	p, err := plan.Make(network(), f.Census, string(operation.ScaleDown), first(t, 4), power)
	require.NoError(t, err)
	require.Len(t, p.Batches, 2)
	require.Equal(t, quorum.Power{Total: 440, Live: 400}, p.Batches[1].After)
}

func TestAWaitingValidatorLeavesBeforeItCanSucceedAnother(t *testing.T) {
	t.Parallel()
	f := running(5).holds(5, chain.Waiting, 90).replicas(6)
	f.WaitingValidators = []chain.SetMember{{Address: address(5), Power: 90}}
	p, err := plan.Make(network(), f.Census, string(operation.ScaleDown), first(t, 4), power)
	require.NoError(t, err)
	require.Len(t, p.Batches, 2)
	require.Equal(t, []int{5}, p.Batches[0].Ordinals)
	require.Equal(t, quorum.Power{Total: 400, Live: 400}, p.Batches[1].After)
}

func TestAPlanDoesNotTakeAnEnteringValidatorForASuccessor(t *testing.T) {
	t.Parallel()
	f := running(5).holds(5, chain.Bonded, power).replicas(6)
	f.WaitingValidators = []chain.SetMember{{Address: address(5), Power: power}}
	_, err := plan.Make(network(), f.Census, string(operation.Replace), roster.Ordinals{1, 2, 3, 4, 5}, power)
	require.NoError(t, err)
}
