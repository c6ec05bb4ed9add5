package board

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

func TestTheNewsOfAValidator(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		line  string
		run   bool
		note  string
		told  string
		wrong bool
	}{
		"signs every block":                {line: all, told: "signed 20 of 20 blocks"},
		"missed one":                       {line: "SSSSSSSSSSSSSSSSSASS", note: "missed 1 of 20", told: "signed 19 of 20 blocks, missed 184"},
		"silent":                           {line: gone, note: "missed last 12 blocks", told: "signed 8 of 20 blocks, missed 182, 183, 184, 185, 186 and earlier blocks", wrong: true},
		"silent for as long as is known":   {line: strings.Repeat("A", 20), note: "missed last 20+ blocks", told: "signed 0 of 20 blocks, missed 182, 183, 184, 185, 186 and earlier blocks", wrong: true},
		"votes for no block":               {line: "SSSSSSSSSSSSSSSSSNNN", note: "missed last 3 blocks", told: "signed 17 of 20 blocks, missed 184, 185, 186", wrong: true},
		"is often late":                    {line: "SSASASASASASASASASAS", note: "missed 9 of 20", told: "signed 11 of 20 blocks, missed 177, 179, 181, 183, 185 and earlier blocks"},
		"is in the set and not proven yet": {line: newer, run: true, note: "joining: 2 of 5 signed", told: "signed 2 of 3 blocks, missed 184, was not in the set for 17"},
		"is proven":                        {line: "---------------SSSSS", run: true, note: "signing since block 182", told: "signed 5 of 5 blocks, was not in the set for 15"},
		"is new":                           {line: "--SSSSSSSSSSSSSSSSSS", note: "signing since block 169", told: "signed 18 of 18 blocks, was not in the set for 2"},
		"is on its way":                    {line: ahead, run: true, note: "joining", told: "signed 0 of 0 blocks, was not in the set for 20"},
		"isn't in the set any more":        {line: "SSSSSSSSSSSSSSSSSS--", note: "not in the consensus set", told: "signed 18 of 18 blocks, was not in the set for 2", wrong: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := facts(many(5, c.line))
			if c.run {
				f.at("verify-consensus", "scale-up", 4, 5)
			}
			v := Render(f).Validators[4]
			require.Equal(t, ValidatorRow{Name: "validator-4", Share: v.Share, Votes: c.line, VotesText: c.told, Note: c.note, HasProblem: c.wrong}, v)
		})
	}
}

func TestWhoLeftIsForgotten(t *testing.T) {
	t.Parallel()
	f := facts(many(6, "SSSSSSSSSSSSSS------", ahead))
	f.Network.Status.Roster[4].LeftHeight = 181
	f.accept(4)
	p := Render(f)
	require.Equal(t, "All 4 validators are signing", p.Headline)
	require.Len(t, p.Validators, 5, "the one that left longer ago isn't shown")
	require.Equal(t, "left after block 180", p.Validators[4].Note)
	require.Empty(t, p.Advice)
}

func TestWhatToDoAboutSilence(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		pods   map[int]*corev1.Pod
		change func(*Facts)
		want   Advice
	}{
		"nobody has looked yet": {want: Advice{"validator-4 is not signing", "The pod's status is unknown. Check the log:", "kubectl -n ns logs validator-4"}},
		"its pod crashes": {pods: map[int]*corev1.Pod{4: pod(4, false, "CrashLoopBackOff")},
			want: Advice{"validator-4 is not signing", "Pod validator-4, container node: CrashLoopBackOff: back-off. Check the log:", "kubectl -n ns logs validator-4 --previous"}},
		"its pod has no image": {pods: map[int]*corev1.Pod{4: pod(4, false, "ErrImagePull")},
			want: Advice{"validator-4 is not signing", "Pod validator-4, container node: ErrImagePull: back-off. Inspect the pod:", "kubectl -n ns describe pod validator-4"}},
		"it has no pod":    {pods: map[int]*corev1.Pod{}, want: Advice{"validator-4 is not signing", "The validator has no pod. If Kubernetes does not recreate the pod, find the cause:", "kubectl -n ns describe statefulset validator"}},
		"its pod is ready": {pods: map[int]*corev1.Pod{4: pod(4, true, "")}, want: Advice{"validator-4 is not signing", "The pod is ready. Check the log:", "kubectl -n ns logs validator-4"}},
		"it was jailed": {change: func(f *Facts) {
			f.Chain.Set.Members = f.Chain.Set.Members[:4]
			f.Network.Status.Roster[4].State = "Jailed"
		}, want: Advice{"validator-4 is jailed", "The validator is jailed. Fix the cause, then run:", "kubectl rollcall -n ns unjail validator-4"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := facts(many(5, gone))
			f.Pods = c.pods
			if c.change != nil {
				c.change(f)
			}
			require.Equal(t, c.want, Render(f).Advice[0])
		})
	}
	p := Render(facts(many(150, gone, gone, gone, gone, gone, gone)))
	require.Equal(t, "validator-144, validator-145, validator-146 and 3 more are not signing", p.Advice[0].Title)
}

func TestWhatToDoAboutAHalt(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		facts *Facts
		want  string
	}{
		"one is enough":        {facts(many(5)).halted(0, 1, 2), "Recover validator-3 or validator-4: one is enough"},
		"both are needed":      {facts(many(3)).halted(0), "Recover validator-1 and validator-2"},
		"two of three":         {facts(many(5)).halted(0, 1), "Recover 2 of validator-2, validator-3 and validator-4"},
		"the strong one alone": {facts(many(4), 60, 20, 10, 10).halted(1, 2, 3), "Recover validator-0"},
		"nobody is missing":    {facts(many(4)).halted(0, 1, 2, 3), "Check the logs of the chain nodes"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, c.want, Render(c.facts).Advice[0].Title)
		})
	}
}

func TestWorkAndHistory(t *testing.T) {
	t.Parallel()
	f := facts(many(5))
	require.Equal(t, "No operation holds the lock. A submitted run appears here once its pod has started.", Render(f).CurrentOperation.Message)
	begun, ended := metav1.NewTime(noon.Add(-150*time.Second)), metav1.NewTime(noon.Add(-2*time.Minute))
	f.Network.Status.LastOperation = &v1alpha1.Operation{Type: "scale-up", Validators: 5, Phase: v1alpha1.OperationFailed, Step: "wait-ready", User: "b\u202een", StartedAt: &begun, FinishedAt: &ended, Message: "not after 10m"}
	f.Network.Status.History = []v1alpha1.Operation{{Type: "scale-up", Validators: 4, Phase: v1alpha1.OperationSucceeded, User: "ana", StartedAt: &begun, FinishedAt: &ended, Message: "scale-up to 4 validators done at height 98: 4 bonded, 4 signing"}}
	meta.SetStatusCondition(&f.Network.Status.Conditions, metav1.Condition{Type: v1alpha1.ConditionStalled, Status: "True", Reason: "TimedOut", Message: "not after 10m"})
	p := Render(f)
	require.Equal(t, []PastOperation{
		{Title: "scale-up to 5", User: "ben", Age: "2 min ago", Message: "Failed in step wait-ready.", Failed: true},
		{Title: "scale-up to 4", User: "ana", Age: "2 min ago", Message: "Took 30 s. Done at height 98: 4 bonded, 4 signing."},
	}, p.History)
	require.Equal(t, []Advice{{"The scale-up to 5 failed", "not after 10m. Run it again to resume.", "kubectl rollcall -n ns scale 5"}}, p.Advice)
	require.Equal(t, []Condition{{"Stalled", "The last operation failed."}}, p.Conditions)

	w := Render(f.at("stake", "scale-up", 4, 5)).CurrentOperation
	require.Equal(t, "ana", w.User)
	require.Equal(t, "scales the network from 4 to 5 validators", w.Activity)
	require.Equal(t, "Held for 21 s by workflow up-1. Other runs wait for lock demo-5.", w.Message)
	require.Equal(t, "leaving", Render(facts(many(5)).at("unstake", "scale-down", 5, 4)).Validators[4].Note)
	require.Equal(t, "stake", w.Steps[w.StepIndex])
	require.NotEmpty(t, w.StepSummary)
	f.Lock.RunEndReason = "Workflow up-1 is gone"
	require.Contains(t, Render(f).CurrentOperation.Message, "which has ended. The next run takes over lock demo-5.")
}

func TestAReplacementHasSomeStepsTwice(t *testing.T) {
	t.Parallel()
	for line, c := range map[string]struct{ at int }{all: {4}, "SSSSSSSSSSSSSSSSSS--": {9}} {
		f := facts([]string{all, line, all, all, all}).at("wait-ready", "scale-up", 4, 4)
		f.Network.Status.LastOperation.Type = "replace"
		f.Network.Spec.Retired = []string{"validator-1"}
		f.Network.Status.LastOperation.Plan = `{"replicas":4,"changes":[{"ordinal":4,"transaction":"stake"},{"ordinal":1,"transaction":"unstake"}]}`
		w := Render(f).CurrentOperation
		require.Equal(t, "replaces validator-1", w.Activity)
		require.Equal(t, c.at, w.StepIndex, w.Steps)
	}
}
