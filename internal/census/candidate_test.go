package census

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
)

func TestARestartGivesACandidateNoClaimToItsOperatorsValidator(t *testing.T) {
	t.Parallel()
	for kind, disowned := range map[v1alpha1.TransitionKind]bool{
		v1alpha1.TransitionUpgrade: true, v1alpha1.TransitionRestart: true, v1alpha1.TransitionRotate: false, v1alpha1.TransitionHandover: false,
	} {
		n := &v1alpha1.ValidatorNetwork{}
		n.Status.Roster = []v1alpha1.RosterEntry{{JoinedHeight: 1}, {Ordinal: 1, Transition: &v1alpha1.Transition{Kind: kind}}}
		v := Validator{Ordinal: 1, StakingRecord: chain.StakingRecord{Status: chain.Bonded, Address: "OTHER", Foreign: true}}
		v.dropUnrelatedStakingRecord(n)
		require.Equal(t, disowned, v.OperatorHasOtherStake(), kind)
	}
}
