package transition

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

func TestEveryKindOfTheAPIHasTraits(t *testing.T) {
	t.Parallel()
	source, err := os.ReadFile("../../api/v1alpha1/transition_types.go")
	require.NoError(t, err)
	declared := regexp.MustCompile(`TransitionKind = "(\w+)"`).FindAllSubmatch(source, -1)
	require.Len(t, declared, len(traitsByKind))
	for _, match := range declared {
		traits := traitsByKind[v1alpha1.TransitionKind(match[1])]
		require.NotEmpty(t, traits.Noun, "%s", match[1])
		require.NotEmpty(t, traits.FinishingOperation, "%s", match[1])
	}
}

func TestAChangeOfKindAdaptsTheOtherFields(t *testing.T) {
	t.Parallel()
	trial := v1alpha1.Transition{Kind: v1alpha1.TransitionRestart, FromRevision: "a", ToRevision: "b", JailHeight: 9}
	for range 2 {
		ChangeKind(&trial, v1alpha1.TransitionRollback)
		require.Equal(t, v1alpha1.Transition{Kind: v1alpha1.TransitionRollback, FromRevision: "b", ToRevision: "a", JailHeight: 9}, trial)
	}
	resync := v1alpha1.Transition{Kind: v1alpha1.TransitionResync, ToRevision: "b", Resync: &v1alpha1.ResyncRequest{}, MinSigningHeight: 5}
	ChangeKind(&resync, v1alpha1.TransitionRestart)
	require.Equal(t, v1alpha1.Transition{Kind: v1alpha1.TransitionRestart, FromRevision: "b", ToRevision: "b", NoRollback: true}, resync)
}

func TestWhichTransitionsCanBeRolledBack(t *testing.T) {
	t.Parallel()
	for kind, want := range map[v1alpha1.TransitionKind]bool{
		v1alpha1.TransitionRestart: true, v1alpha1.TransitionRotate: true, v1alpha1.TransitionHandover: true,
		v1alpha1.TransitionRollback: false, v1alpha1.TransitionRecover: false, v1alpha1.TransitionResync: false,
	} {
		require.Equal(t, want, CanRollBack(&v1alpha1.Transition{Kind: kind, FromRevision: "a", ToRevision: "b"}), kind)
		require.False(t, CanRollBack(&v1alpha1.Transition{Kind: kind, FromRevision: "a", ToRevision: "a"}), kind)
		require.False(t, CanRollBack(&v1alpha1.Transition{Kind: kind, FromRevision: "a", ToRevision: "b", NoRollback: true}), kind)
	}
}
