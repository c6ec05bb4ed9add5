package resync

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// linkToOtherMount makes path a directory on another mount, which needs no privileges.
func linkToOtherMount(t *testing.T, path string) {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "rollcall-test") //nolint:usetesting // t.TempDir is on the mount of the home
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	require.NoError(t, os.Symlink(dir, path))
}

func TestDataOnItsOwnMountIsRefusedBeforeAnyChange(t *testing.T) {
	t.Parallel()
	home := t.TempDir()
	linkToOtherMount(t, home+"/data")
	write(t, home, "data/a.db/1", "old")
	v, err := Open(home, quiet)
	require.NoError(t, err)
	url, downloads := publish(t, fakeHome(t, "a-1", 90, "new"), 0)

	_, err = v.BeginStateSync(nodeapi.Resync{ID: "x"}, "")
	require.ErrorContains(t, err, "different mounts")
	_, err = v.BeginStateSync(nodeapi.Resync{}, "height-60")
	require.ErrorContains(t, err, "different mounts")
	require.ErrorContains(t, v.FromArchive(t.Context(), nodeapi.Resync{ID: "x", Snapshot: url}, Chain{ID: "a-1"}), "different mounts")
	require.Zero(t, downloads.Load())
	require.NoFileExists(t, v.path(journalFile))
	require.FileExists(t, home+"/data/a.db/1")

	_, err = v.BeginStateSync(nodeapi.Resync{}, "")
	require.NoError(t, err, "a first state sync renames nothing")
}

func TestAFailureToSetTheDataAsideEndsTheRequest(t *testing.T) {
	t.Parallel()
	home, r := fakeHome(t, "a-1", 60, "old"), nodeapi.Resync{ID: "x", ChainID: "a-1"}
	before := files(t, home+"/data")
	linkToOtherMount(t, home+"/old-data")
	r.Snapshot, _ = publish(t, fakeHome(t, "a-1", 90, "new"), 0)
	require.ErrorContains(t, Restore(t.Context(), home, r, quiet), "cross-device")
	require.NoDirExists(t, home+"/snapshot.part")
	_, err := Open(home, quiet)
	require.NoError(t, err)
	require.Equal(t, before, files(t, home+"/data"))
}

func TestAVolumeThatCannotFinishClearingReturnsToItsData(t *testing.T) {
	t.Parallel()
	home := t.TempDir()
	linkToOtherMount(t, home+"/data")
	write(t, home, "data/a.db/1", "old")
	write(t, home, "old-data/x/wasm/1", "old")
	write(t, home, "snapshot.part/wasm/1", "new")
	write(t, home, journalFile, `{"current":{"id":"x","keepAs":"x","staged":true,"beside":["wasm"],"stage":"clearing"}}`)
	for range 2 {
		v, err := Open(home, quiet)
		require.NoError(t, err)
		end, _ := v.Result("x")
		require.Equal(t, nodeapi.Refused, end.Phase)
		require.False(t, end.DataLost)
		require.Equal(t, map[string]string{"a.db/1": "old"}, files(t, home+"/data"))
		require.Equal(t, map[string]string{"1": "old"}, files(t, home+"/wasm"))
	}
}
