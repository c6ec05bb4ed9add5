package operations

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

func TestEveryKindOfTransitionHasAFinisher(t *testing.T) {
	t.Parallel()
	source, err := os.ReadFile("../../../api/v1alpha1/transition_types.go")
	require.NoError(t, err)
	kinds := regexp.MustCompile(`TransitionKind = "(\w+)"`).FindAllStringSubmatch(string(source), -1)
	require.Len(t, Finishers, len(kinds))
	for _, kind := range kinds {
		require.NotNil(t, Finishers[v1alpha1.TransitionKind(kind[1])], kind[1])
	}
}
