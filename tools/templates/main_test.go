package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhatIsGeneratedIsCurrent(t *testing.T) {
	t.Parallel()
	files, err := render()
	require.NoError(t, err)
	require.Len(t, files, len(operations)+1+4)
	for path, want := range files {
		is, err := os.ReadFile(filepath.Join("..", "..", path))
		require.NoError(t, err)
		require.Equal(t, want, string(is), "%s isn't current: make generate", path)
	}
}
