package release

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFind(t *testing.T) {
	t.Parallel()
	for asked, want := range map[string]string{
		"": "1.37", "1.37": "1.37", "source": "1.37", "Prebuilt": "1.34", " v1.30 ": "1.30", "1.30.3": "1.30", "V1.32.3": "1.32",
	} {
		got, err := Find(asked)
		require.NoError(t, err)
		require.Equal(t, want, got.Line, "%q", asked)
	}
	for _, asked := range []string{"1.29", "1.35", "1.3", "1.30.1", "latest"} {
		_, err := Find(asked)
		require.ErrorIs(t, err, ErrUnknown)
		require.ErrorContains(t, err, "use 1.37, 1.34, 1.33, 1.32, 1.31, 1.30, source or prebuilt")
	}
}

// The version that is stamped into the binary must be the one that it is built from.
func TestTheDefaultIsBuiltFromTheVersionInTheModuleFile(t *testing.T) {
	t.Parallel()
	r, err := Find("")
	require.NoError(t, err)
	require.False(t, r.Prebuilt)
	raw, err := os.ReadFile("../../cmd/kube/go.mod")
	require.NoError(t, err)
	require.Contains(t, string(raw), "\tk8s.io/kubernetes "+r.Version+"\n")
	require.Contains(t, string(raw), " => k8s.io/api v0"+r.Line[len("1"):]+".", "the libraries are Rollcall's patch release of that line")
}
