package drift_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestAMemberThatDoesNotSignIsDriftWhateverItsPodShows(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		deleted *metav1.Time
		kind    diag.Reason
		found   string
	}{
		"its Kubernetes node is lost":   {nil, drift.NotSigning, "pod validator-2 on Kubernetes node worker-1 is not ready"},
		"its pod is terminating":        {&metav1.Time{Time: now.Add(time.Minute)}, drift.NotSigning, "pod validator-2 on Kubernetes node worker-1 is terminating"},
		"its pod outlives its deletion": {&metav1.Time{Time: now.Add(-time.Minute)}, drift.PodStuck, "pod validator-2 on Kubernetes node worker-1 is past its deletion time"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := settled(7)
			s.c.TakenAt = now
			for _, k := range s.c.Commits {
				k.Votes[address(2)] = chain.VoteAbsent
			}
			p := s.c.Get(2).Pod
			p.Name, p.Spec.NodeName, p.DeletionTimestamp, p.Status.Conditions = "validator-2", "worker-1", c.deleted, nil
			r := drift.Find(s.n, s.c, s.o)
			require.Len(t, r.Differences, 1, r.Summary())
			require.Equal(t, c.kind, r.Differences[0].Reason)
			require.Contains(t, r.Differences[0].Message, c.found)
		})
	}
}

func TestAHaltIsOneDifference(t *testing.T) {
	t.Parallel()
	s := settled(4)
	s.c.Progress = census.ChainHalted
	r := drift.Find(s.n, s.c, s.o)
	require.Len(t, r.Differences, 1, r.Summary())
	require.Equal(t, drift.Halted, r.Differences[0].Reason)
	require.Zero(t, r.FaultTolerance)
	require.Nil(t, r.Repair)
}

func TestTheAdviceNamesThePodOfAValidatorWithItsOwnWorkload(t *testing.T) {
	t.Parallel()
	s := settled(4)
	s.n.Spec.Workload.StatefulSet, s.n.Spec.Workload.Names = "{name}-pocketd", []string{"alice", "bob", "carol", "dave"}
	for i := range s.n.Status.Roster {
		s.n.Status.Roster[i].Name = s.n.Spec.Workload.Names[i]
	}
	s.c.NodeStates = &workload.NodeStates{Layout: roster.LayoutOf(s.n)}
	s.c.Get(1).Pod.Status = corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse}}}
	r := drift.Find(s.n, s.c, s.o)
	require.Len(t, r.Differences, 1, r.Summary())
	require.Contains(t, r.Differences[0].Repair.String(), "kubectl describe pod bob-pocketd-0")
}
