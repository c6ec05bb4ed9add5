package operations

import (
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

func TestEveryActionOfEveryKindHasAHandler(t *testing.T) {
	t.Parallel()
	source, err := os.ReadFile("../../../api/v1alpha1/transition_types.go")
	require.NoError(t, err)
	defaults := []transition.Action{transition.Leave, transition.Cancel, transition.RollBack, transition.Prove}
	kinds := regexp.MustCompile(`TransitionKind = "(\w+)"`).FindAllStringSubmatch(string(source), -1)
	require.NotEmpty(t, kinds)
	for _, match := range kinds {
		kind := v1alpha1.TransitionKind(match[1])
		var handlers restart.Handlers
		if handlersOf, found := Finishers[kind]; found {
			handlers = handlersOf(nil, nil)
		}
		for _, record := range []v1alpha1.Transition{{Kind: kind}, {Kind: kind, Side: "in", MinSigningHeight: 1}} {
			for _, phase := range []transition.Phase{transition.Recorded, transition.Stopped} {
				for phase != transition.Ended {
					var action transition.Action
					action, phase = transition.Next(&record, phase, transition.Observation{Resumed: true})
					require.True(t, handlers[action] != nil || slices.Contains(defaults, action), "%s lacks action %d", kind, action)
				}
			}
		}
	}
}
