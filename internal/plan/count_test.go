package plan

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCount(t *testing.T) {
	t.Parallel()
	require.Equal(t, "0 pods", CountNoun(0, "pod"))
	require.Equal(t, "1 batch", CountNoun(1, "batch"))
	require.Equal(t, "2 batches", CountNoun(2, "batch"))
}
