package pending

import (
	"cmp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/operation"
)

// kinds are the columns of the tables below.
var kinds = []v1alpha1.TransitionKind{
	v1alpha1.TransitionRestart, v1alpha1.TransitionRollback, v1alpha1.TransitionUpgrade, v1alpha1.TransitionRotate,
	v1alpha1.TransitionHandover, v1alpha1.TransitionResync, v1alpha1.TransitionRecover,
}

// row has an x for each kind of transition that a rule matches.
func row(matches func(situation) bool, s situation, stalled string) (marks string) {
	for _, kind := range kinds {
		s.Transition = &v1alpha1.Transition{Kind: kind, Stalled: stalled}
		if matches(s) {
			marks += "x"
		} else {
			marks += "."
		}
	}
	return marks
}

var (
	noneNamed  = situation{isDesired: true, chainRunning: true}
	thisNamed  = situation{isDesired: true, chainRunning: true, runHasNames: true, isNamed: true}
	otherNamed = situation{isDesired: true, chainRunning: true, runHasNames: true}
)

func TestEveryOperationHasARule(t *testing.T) {
	t.Parallel()
	require.Len(t, rules, len(operation.All))
	for _, o := range operation.All {
		require.Contains(t, rules, o.Name)
	}
}

func TestWhichTransitionBlocksWhichOperation(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		operation     operation.Name
		when          string
		situation     situation
		open, stalled string
	}{
		{operation.ScaleUp, "on a running chain", noneNamed, ".xxxxxx", "xxxxxxx"},
		{operation.ScaleUp, "on a halted chain", situation{isDesired: true}, ".......", "......."},
		{operation.Replace, "on a running chain", otherNamed, ".xxxxxx", "xxxxxxx"},
		{operation.Replace, "on a halted chain", situation{isDesired: true, runHasNames: true}, ".......", "......."},
		{operation.ScaleDown, "", noneNamed, ".......", "......."},
		{operation.Remove, "", otherNamed, ".......", "......."},
		{operation.Unjail, "of this validator", thisNamed, "xxxxxxx", "xxxxxxx"},
		{operation.Unjail, "of another validator", otherNamed, ".......", "......."},
		{operation.Roll, "of all validators", noneNamed, "..xxxxx", "..xxxxx"},
		{operation.Roll, "of this validator", thisNamed, ".....x.", "......."},
		{operation.Roll, "of another validator", otherNamed, "xxxxxxx", "xxxxxxx"},
		{operation.Roll, "of another stalled validator", situation{isDesired: true, runHasNames: true, runNamesRepairTarget: true}, "xxxxxxx", "......."},
		{operation.Upgrade, "", noneNamed, ".......", "......."},
		{operation.Resync, "of this validator", thisNamed, "xxxxxxx", "xxxxxxx"},
		{operation.Resync, "of another validator", otherNamed, ".....x.", ".....x."},
		{operation.Handover, "of this validator", thisNamed, "xxxxxxx", "..xxxxx"},
		{operation.Handover, "of another validator", otherNamed, "xxxxxxx", "xxxxxxx"},
		{operation.Rotate, "", thisNamed, "xxxxxxx", "xxxxxxx"},
		{operation.Recover, "", noneNamed, "xxxxxxx", "xxxxxxx"},
		{"unknown", "", noneNamed, "xxxxxxx", "xxxxxxx"},
	} {
		blocks := ruleOf(c.operation).blocks
		require.Equal(t, c.open, row(blocks, c.situation, ""), "%s %s", c.operation, c.when)
		require.Equal(t, c.stalled, row(blocks, c.situation, "needs a user"), "%s %s, stalled", c.operation, c.when)
	}
}

func TestALeavingValidatorBlocksOnlyAResumedRun(t *testing.T) {
	t.Parallel()
	for name, r := range rules {
		require.Equal(t, ".......", row(r.blocks, situation{chainRunning: true}, ""), name)
		want := "xxxxxxx"
		if name == operation.Upgrade {
			want = "......."
		}
		require.Equal(t, want, row(r.blocks, situation{chainRunning: true, runIsResumed: true}, ""), name)
	}
}

func TestWhichTransitionAnOperationTakesOver(t *testing.T) {
	t.Parallel()
	const nothing = "......."
	own := map[operation.Name]struct{ named, other, resumed string }{
		operation.Upgrade:  {"..x....", "..x....", "..x...."},
		operation.Rotate:   {"...x...", nothing, nothing},
		operation.Handover: {"....x..", nothing, nothing},
		operation.Resync:   {"xxx..xx", nothing, "xxx..xx"},
		operation.Recover:  {"......x", nothing, nothing},
	}
	for name, r := range rules {
		require.Equal(t, cmp.Or(own[name].named, nothing), row(r.takesOver, thisNamed, ""), name)
		require.Equal(t, cmp.Or(own[name].other, nothing), row(r.takesOver, otherNamed, ""), name)
		require.Equal(t, cmp.Or(own[name].resumed, nothing), row(r.takesOver, situation{isNamed: true, runIsResumed: true}, ""), name)
	}
	require.Equal(t, nothing, row(rules[operation.Resync].takesOver, situation{isNamed: true, dataReplaced: true}, ""))
}

func TestAResyncFirstFinishesATrialThatCanGoOn(t *testing.T) {
	t.Parallel()
	leaves := rules[operation.Resync].leavesToOperation
	require.Equal(t, "x.x..xx", row(leaves, thisNamed, ""))
	require.Equal(t, "xxx..xx", row(leaves, thisNamed, "the rollback has failed"))
	require.Equal(t, "xxx..xx", row(leaves, situation{isNamed: true, chainHalted: true}, ""))
	trial := thisNamed
	trial.Transition = &v1alpha1.Transition{Kind: v1alpha1.TransitionRestart, FromRevision: "a", ToRevision: "b"}
	require.False(t, leaves(trial))
}

func TestAScaleUpStartsThePodOfAHandoverOnlyAfterTheReleaseToARemoteSigner(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		handover v1alpha1.Transition
		want     bool
	}{
		"released":             {v1alpha1.Transition{Stalled: "x", MinSigningHeight: 9}, true},
		"in progress":          {handover: v1alpha1.Transition{MinSigningHeight: 9}},
		"not released":         {handover: v1alpha1.Transition{Stalled: "x"}},
		"from another network": {handover: v1alpha1.Transition{Stalled: "x", MinSigningHeight: 9, Side: "in"}},
		"to another cluster":   {handover: v1alpha1.Transition{Stalled: "x", MinSigningHeight: 9, ToCluster: "b"}},
	} {
		c.handover.Kind = v1alpha1.TransitionHandover
		require.Equal(t, c.want, awaitsPod(&c.handover), name)
	}
}
