package step

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

func TestEachStepOfAUsersWorkflowIsARunOfItsOwn(t *testing.T) {
	t.Parallel()
	uidOf := func(op Operation, node string) string {
		c := Common{Operation: op, RunName: "w", RunUID: "uid", RunNode: node}
		c.identifyCall()
		require.Equal(t, "uid", v1alpha1.ObjectUID(c.RunUID))
		return c.RunUID
	}
	require.Equal(t, "uid", uidOf("scale", "w[0].run"))
	require.Equal(t, "uid", uidOf("upgrade", "w[2].run"))
	first := uidOf("scale", "w[1].grow")
	require.Equal(t, first, uidOf("scale", "w[1].grow"), "a retry")
	require.NotEqual(t, uidOf("scale", "w[0].run"), uidOf("scale", "w[2].run"))
	require.NotEqual(t, uidOf("scale", "w.grow"), uidOf("scale", "w.shrink"))
}
