package stake

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestAStakeThatBreaksTheRuleIsLeftOutAndARepairIsNot(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload.StatefulSet, n.Spec.Safety = "validator", v1alpha1.SafetySpec{Survive: v1alpha1.DomainNode, Unjail: true}
	c := look(50, true, true)
	c.NodeStates = &workload.NodeStates{Layout: roster.LayoutOf(n)}
	c.Commits = []chain.Commit{{Votes: map[string]chain.Vote{"0": chain.VoteForBlock, "1": chain.VoteForBlock, "2": chain.VoteForBlock, "3": chain.VoteForBlock}}}
	for o := range 5 {
		c.Get(o).Pod.Spec.NodeName = fmt.Sprint("node-", o)
	}
	c.Get(4).StakingRecord.Status = chain.Jailed
	q := &stakingQueue{network: n, desired: roster.Ordinals{0, 1, 2, 3, 4, 5}, powerPerStake: 100}

	_, waits := picked(t, q, c)
	require.Equal(t, "the pod of validator-5 to be scheduled, for spec.safety.survive", waits)

	c.Get(5).Pod.Spec.NodeName = "node-0"
	now, _ := picked(t, q, c)
	require.Equal(t, []int{4}, now)
	require.Equal(t, fault.Refused, fault.CodeOf(q.errorsOfSkipped()))
	require.ErrorContains(t, q.errorsOfSkipped(), "losing Kubernetes node node-0 would halt the chain: 400 of 600")
}
