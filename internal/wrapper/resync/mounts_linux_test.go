package resync

import (
	"fmt"
	"os"
	"strings"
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

// mountedData returns a home whose data directory is a mount.
func mountedData(t *testing.T) string {
	t.Helper()
	home := t.TempDir()
	linkToOtherMount(t, home+"/data")
	write(t, home, "data/application.db/mark", "old")
	write(t, home, statePath, signed)
	return home
}

func TestDataOnItsOwnMountIsReplacedWithinThatMount(t *testing.T) {
	t.Parallel()
	for conclusion, want := range map[nodeapi.PreviousDataAction]string{nodeapi.RestorePreviousData: "old", nodeapi.DeletePreviousData: "new"} {
		home, source := mountedData(t), fakeHome(t, "a-1", 90, "new")
		require.NoError(t, os.Rename(source+"/wasm", source+"/logs"))
		write(t, home, "data/signer/last", signed) // only settings that the Job cannot see name this file
		write(t, source, "data/signer/last", "{}")
		write(t, source, "data/theirs", signed)
		write(t, source, workDirInData+"/"+journalFile, "garbage")
		r := nodeapi.ResyncRequest{ID: "x", ChainID: "a-1", MountsDataDirOnly: true, CheckOwner: true}
		r.SnapshotURL, _ = publish(t, source, 0)
		require.NoError(t, Restore(t.Context(), home, r, quiet))
		require.FileExists(t, home+"/data/rollcall-resync/old-data/x/data/application.db/mark")
		require.NoFileExists(t, home+"/data/theirs")

		r.FinalAction = conclusion
		require.Equal(t, conclusion == nodeapi.DeletePreviousData, Restore(t.Context(), home, r, quiet) == nil)
		require.Subset(t, files(t, home+"/data"), map[string]string{"application.db/mark": want, "priv_validator_state.json": signed, "signer/last": signed})
		require.NoDirExists(t, home+"/data/rollcall-resync/old-data")
		entries, err := os.ReadDir(home)
		require.NoError(t, err)
		require.Len(t, entries, 1, "the rest of the home may be read-only")
	}
}

func TestAnArchiveThatLeavesTheMountIsRefusedBeforeAnyDeletion(t *testing.T) {
	t.Parallel()
	home := mountedData(t)
	write(t, home, "data/a.db/1", strings.Repeat("x", 1<<20))
	before := files(t, home+"/data")
	v, err := Open(home, quiet)
	require.NoError(t, err)
	v.freeBytes = func(string) (int64, error) { return reservedBytes, nil }
	url, _ := publish(t, fakeHome(t, "a-1", 90, "new"), 0)
	require.ErrorContains(t, v.ReplaceFromArchive(t.Context(), nodeapi.ResyncRequest{ID: "x", SnapshotURL: url, DeleteFirst: true}, ExpectedChain{ID: "a-1"}), `"wasm" beside data`)
	require.Equal(t, before, files(t, home+"/data"))
}

func TestAJournalInTheHomeIsFinishedBeforeOneInTheMount(t *testing.T) {
	t.Parallel()
	home := mountedData(t)
	write(t, home, journalFile, `{"current":{"id":"x","stage":"syncing"}}`)
	for _, id := range []string{"x", "y"} {
		v, err := Open(home, quiet)
		require.NoError(t, err)
		require.Equal(t, id == "x", v.IsEmpty())
		_, err = v.BeginStateSync(nodeapi.ResyncRequest{ID: id}, "")
		require.NoError(t, err)
		write(t, home, "data/application.db/mark", id)
		require.NoError(t, v.MarkSynced())
	}
	v, err := Open(home, quiet)
	require.NoError(t, err)
	_, finished := v.Result("x")
	require.True(t, finished)
	require.NoError(t, v.CancelOtherRequests(""))
	require.Subset(t, files(t, home+"/data"), map[string]string{"application.db/mark": "x", "priv_validator_state.json": signed})
}

func TestAnotherUserIsRefusedUnlessTheRequestHasBegun(t *testing.T) {
	t.Parallel()
	home, other := fakeHome(t, "a-1", 60, "old"), os.Geteuid()+1
	require.NoError(t, checkOwner(home, "x", os.Geteuid()))
	require.NoError(t, checkOwner(t.TempDir(), "x", other), "an empty volume has no owner")
	require.ErrorContains(t, checkOwner(home, "x", other), fmt.Sprint("--run-as ", os.Geteuid()))
	write(t, home, journalFile, `{"current":{"id":"x","stage":"installing"}}`)
	require.NoError(t, checkOwner(home, "x", other))
}

func TestAFailureToSetTheDataAsideEndsTheRequest(t *testing.T) {
	t.Parallel()
	home, r := fakeHome(t, "a-1", 60, "old"), nodeapi.ResyncRequest{ID: "x", ChainID: "a-1"}
	before := files(t, home+"/data")
	linkToOtherMount(t, home+"/old-data")
	r.SnapshotURL, _ = publish(t, fakeHome(t, "a-1", 90, "new"), 0)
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
		require.Equal(t, nodeapi.ResyncFailed, end.Phase)
		require.False(t, end.DataLost)
		require.Equal(t, map[string]string{"a.db/1": "old"}, files(t, home+"/data"))
		require.Equal(t, map[string]string{"1": "old"}, files(t, home+"/wasm"))
	}
}
