package daemons

import (
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEveryModuleIsInTheSuite(t *testing.T) {
	t.Parallel()
	modules, err := filepath.Glob("*/go.mod")
	require.NoError(t, err)
	var want, got []string
	for _, m := range modules {
		want = append(want, filepath.Dir(m))
		require.FileExists(t, filepath.Join(filepath.Dir(m), "go.sum"), "run go mod tidy")
	}
	for _, d := range slices.Concat(All, Earlier) {
		got = append(got, d.Name)
		found, err := Find(d.Name)
		require.NoError(t, err)
		require.Equal(t, d, found)
	}
	require.ElementsMatch(t, want, got)
	_, err = Find("gaiad")
	require.ErrorContains(t, err, `no daemon "gaiad": choose from pocketd, `)
}

func TestAForkHasItsMakersName(t *testing.T) {
	t.Parallel()
	m := &debug.Module{Path: "github.com/cosmos/cosmos-sdk", Version: "v0.50.13"}
	require.Equal(t, "v0.50.13", version(m))
	m.Replace = &debug.Module{Path: "github.com/celestiaorg/cosmos-sdk", Version: "v0.51.8"}
	require.Equal(t, "v0.51.8 of celestiaorg", version(m))
}

func TestVersionsOfAProgramThatIsNoChain(t *testing.T) {
	t.Parallel()
	_, _, err := Versions(os.Args[0])
	require.ErrorContains(t, err, "isn't built with the Cosmos SDK")
}
