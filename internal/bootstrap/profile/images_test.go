package profile

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The image celestia-app unpacks every earlier binary into the home directory of "init", which is in memory.
func TestCelestiasImageHasOneBinary(t *testing.T) {
	t.Parallel()
	celestia, err := Find("celestia")
	require.NoError(t, err)
	require.Equal(t, "ghcr.io/celestiaorg/celestia-app-standalone", celestia.Image)
}
