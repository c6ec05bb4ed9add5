package census

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// fakeSlashing lets a validator miss a number of blocks out of 100.
type fakeSlashing struct {
	*modelVotes
	allowed int64
	queries int
}

func (f *fakeSlashing) Downtime(context.Context, chain.Identity) (chain.Downtime, error) {
	f.queries++
	return chain.Downtime{Allowed: f.allowed, Window: 100}, nil
}

func TestAMemberThatCannotMeetTheSlashingWindowIsNotHealthy(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		votes   string
		allowed int64
		reason  diag.Reason
		queries int
	}{
		"every block":                    {strings.Repeat("S", 60), 50, ReasonSigning, 0},
		"one outage":                     {strings.Repeat("S", 38) + strings.Repeat(".", 18) + "SSSS", 5, ReasonSigning, 0},
		"two of three blocks":            {strings.Repeat(".SS", 20), 50, ReasonSigning, 1},
		"two of three, and an outage":    {strings.Repeat(".SS", 7) + strings.Repeat(".", 18) + strings.Repeat(".SS", 7), 50, ReasonSigning, 1},
		"two of three on a strict chain": {strings.Repeat(".SS", 20), 10, ReasonMissesBlocks, 1},
		"one of three blocks":            {strings.Repeat("..S", 20), 50, ReasonMissesBlocks, 1},
		"one of three on a lenient one":  {strings.Repeat("..S", 20), 95, ReasonSigning, 1},
		"votes for nil":                  {strings.Repeat(".NS", 20), 50, ReasonSigning, 1},
		"short bursts":                   {strings.Repeat("........SSSS", 5), 50, ReasonMissesBlocks, 1},
	} {
		m := newModelVotes(4, len(test.votes), func(member, block int) bool { return member > 0 || test.votes[block] == 'S' })
		for block, vote := range test.votes {
			if vote == 'N' {
				m.commits[block].Votes["0"] = chain.VoteForNil
			}
		}
		adapter, taker := &fakeSlashing{modelVotes: m, allowed: test.allowed}, m.taker()
		taker.Adapter = adapter
		ready := &corev1.Pod{Status: corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}}}
		v := Validator{Identity: chain.Identity{Address: "0"}, SetEntry: &m.set.Members[0], Pod: ready}
		for range 2 {
			c := &Census{NodeStates: &workload.NodeStates{}, ConsensusSet: m.set, Commits: m.commits[len(m.commits)-CommitWindow:], Validators: []Validator{v}}
			taker.readHistory(t.Context(), c, "node")
			taker.readSlashingWindow(t.Context(), c)
			f := c.Finding(taker.Network, v)
			require.Equal(t, test.reason, f.Reason, name)
			require.Equal(t, test.reason == ReasonSigning, f.Severity == diag.OK, name)
			require.Equal(t, test.reason == ReasonSigning, f.FullAdvice().IsEmpty(), name)
			require.True(t, c.IsSigning(v), name)
		}
		c := &Census{NodeStates: &workload.NodeStates{}, ConsensusSet: m.set, Slashing: chain.Downtime{Allowed: test.allowed, Window: 100}}
		c.SetHistory(m.commits)
		ready.CreationTimestamp.Time = m.commits[len(m.commits)-CommitWindow].Time
		require.Equal(t, ReasonSigning, c.Health(v).Reason, "%s: a new pod is not judged by its predecessor", name)
		require.Equal(t, test.queries, adapter.queries, name)
	}
}
