package cli

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/doctor"
	"github.com/rollcall-dev/rollcall/internal/board"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// The test is not parallel, because it changes the rules.
func TestANewReasonHasTheSameAdviceInEveryView(t *testing.T) {
	const message, advice = "clock is ahead of the chain", "ntpd on its host"
	rules := census.Rules
	t.Cleanup(func() { census.Rules = rules })
	census.Rules = append([]census.Rule{{
		Reason:            "ClockSkew",
		DetectInChainNode: func(*census.Census, census.Validator) string { return "its " + message },
		Recommend: func(s census.FindingSubject) census.Recommendation {
			return census.Recommendation{Advice: remedy.Text("start " + advice), Command: remedy.Roll(s.Layout.Name(s.Ordinal))}
		},
	}}, rules...)

	n := recorded()
	c := inZones(n, "a", "b")
	c.TakenAt, c.Height, c.Commits[0].Votes["1"] = time.Now(), 42, chain.VoteAbsent
	for o := range c.Validators {
		v := &c.Validators[o]
		v.StakingRecord.Status, v.SetEntry.Address, n.Status.Roster[o].Address = chain.Bonded, v.Identity.Address, v.Identity.Address
		v.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		c.ConsensusSet.Members, c.NodeStates.ByOrdinal[o] = append(c.ConsensusSet.Members, *v.SetEntry), workload.NodeState{ExpectsPod: true, Pod: v.Pod}
	}
	check := doctor.Consensus(n, c, []int{0, 1})
	for view, text := range map[string]string{
		"status":  statusText(t, statusView{Network: n, census: c}),
		"doctor":  check.Message + check.FullAdvice().String(),
		"board":   fmt.Sprint(board.RenderCensus(n, c, nil).Advice),
		"Drifted": drift.Find(n, c, drift.Options{}).Summary(),
	} {
		require.Regexp(t, "(?s)"+message+".*"+advice+": kubectl rollcall .*roll validator-1", text, view)
	}
}

func TestStatusShowsAKeyMismatch(t *testing.T) {
	t.Parallel()
	n := recorded()
	c := inZones(n, "a", "b")
	c.Validators[1].StakingRecord.Status, c.Validators[1].KeyMismatch = chain.Bonded, "OTHER"
	require.Regexp(t, "Key +validator-1: its Secret holds consensus key OTHER.*\\n +restore the staked key", statusText(t, statusView{Network: n, census: c}))
}
