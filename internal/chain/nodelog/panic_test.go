package nodelog_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
)

func TestPanicValue(t *testing.T) {
	t.Parallel()
	require.Equal(t, "index out of range [3]", nodelog.PanicValue("INF replaying\npanic: index out of range [3] [recovered]\n\ngoroutine 1 [running]:\n"))
	require.Empty(t, nodelog.PanicValue("unknown flag: --pruning"))
}
