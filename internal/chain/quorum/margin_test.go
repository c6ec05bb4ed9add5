package quorum

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheMarginIsNegativeWithoutAQuorum(t *testing.T) {
	t.Parallel()
	require.Negative(t, Power{Total: 3, Live: 2}.Margin())
	require.Zero(t, Power{Total: 4, Live: 3}.Margin())
}
