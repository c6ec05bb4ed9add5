package resync

import (
	"errors"
	"maps"
	"os"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/wrapper/atomicfile"
	"github.com/rollcall-dev/rollcall/internal/wrapper/join"
)

const previousMark = "data/application.db/mark"

// volumeWithData returns a volume with a fake application database, and a fake amount of free space.
func volumeWithData(t *testing.T, free func(database int64) int64) *Volume {
	t.Helper()
	home := t.TempDir()
	write(t, home, previousMark, "old")
	v := open(t, home)
	bytes := free(v.diskUsage(join.AppDB))
	v.freeBytes = func(string) (int64, error) { return bytes, nil }
	return v
}

func roomForBoth(database int64) int64 { return database + reservedBytes }

// hasPreviousData reports whether the volume has that database, in its place or set aside.
func hasPreviousData(t *testing.T, v *Volume) bool {
	t.Helper()
	return slices.Contains(slices.Collect(maps.Values(files(t, v.home))), "old")
}

func TestWhenAStateSyncDeletesThePreviousDataFirst(t *testing.T) {
	t.Parallel()
	tight := func(database int64) int64 { return roomForBoth(database) - 1 }
	for name, c := range map[string]struct {
		request nodeapi.ResyncRequest
		free    func(int64) int64
		kept    bool
		code    fault.Code
	}{
		"with consent, if both may not fit": {request: nodeapi.ResyncRequest{DeleteFirst: true}, free: tight},
		"not if both fit":                   {request: nodeapi.ResyncRequest{DeleteFirst: true}, free: roomForBoth, kept: true},
		"not without consent":               {free: tight, kept: true},
		"not if it is to be kept":           {request: nodeapi.ResyncRequest{DeleteFirst: true, KeepOldData: true}, free: tight, kept: true},
		"not with only the reserve left":    {free: func(int64) int64 { return reservedBytes }, kept: true},
		"a full volume is refused":          {free: func(int64) int64 { return reservedBytes - 1 }, kept: true, code: fault.Config},
	} {
		v := volumeWithData(t, c.free)
		c.request.ID = "x"
		_, err := v.BeginStateSync(c.request, "")
		require.Equal(t, c.code, fault.CodeOf(err), "%s: %v", name, err)
		require.Equal(t, c.kept, hasPreviousData(t, v), name)
	}
}

func TestWhenAFailureDeletesThePreviousData(t *testing.T) {
	t.Parallel()
	crash, consent := errors.New("crash"), nodeapi.ResyncRequest{ID: "x", DeleteFirst: true}
	for name, c := range map[string]struct {
		request         nodeapi.ResyncRequest
		failure         error
		free            int64
		synced, deleted bool
	}{
		"the volume is full":              {request: consent, failure: crash, free: reservedBytes - 1, deleted: true},
		"the volume was full":             {request: consent, failure: syscall.ENOSPC, free: reservedBytes, deleted: true},
		"it is full after the state sync": {request: consent, failure: crash, synced: true, deleted: true},
		"the volume has room":             {request: consent, failure: crash, free: reservedBytes},
		"the request has no consent":      {request: nodeapi.ResyncRequest{ID: "x"}, failure: crash},
		"the data is to be kept":          {request: nodeapi.ResyncRequest{ID: "x", DeleteFirst: true, KeepOldData: true}, failure: crash},
	} {
		v := volumeWithData(t, roomForBoth)
		_, err := v.BeginStateSync(c.request, "")
		require.NoError(t, err, name)
		if c.synced {
			require.NoError(t, v.MarkSynced(), name)
		}
		v.freeBytes = func(string) (int64, error) { return c.free, nil }
		deleted, err := v.DeletePreviousDataIfFull(c.failure)
		require.NoError(t, err, name)
		require.Equal(t, c.deleted, deleted, name)
		require.Equal(t, !c.deleted, hasPreviousData(t, v), name)
		_, finished := v.Result("x")
		require.Equal(t, c.synced, finished, "%s: only complete data ends the request", name)
	}
}

func TestNoDataIsDiscardedDuringALaterRequest(t *testing.T) {
	t.Parallel()
	v := volumeWithData(t, roomForBoth)
	_, err := v.BeginStateSync(nodeapi.ResyncRequest{ID: "x"}, "")
	require.NoError(t, errors.Join(err, v.MarkSynced(), v.AcceptNewData()))
	_, err = v.BeginStateSync(nodeapi.ResyncRequest{ID: "later"}, "")
	require.NoError(t, errors.Join(err, v.DeletePreviousData()))
	require.True(t, hasPreviousData(t, v))
}

func TestOnlyARequestDeletesDataThatWasSetAside(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		replacement
		kept bool
	}{
		"a request that deletes its data": {replacement{ID: "x"}, false},
		"a request that keeps its data":   {replacement{ID: "x", BackupName: "x"}, true},
		"a node without a request":        {replacement{}, true},
	} {
		home := t.TempDir()
		write(t, home, "old-data/earlier/"+previousMark, "old")
		v := open(t, home)
		require.NoError(t, v.beginReplacement(c.replacement), name)
		require.Equal(t, c.kept, hasPreviousData(t, v), name)
	}
}

func TestOnlyTheOwnFilesInTheDataDirectoryAreProtected(t *testing.T) {
	t.Parallel()
	v := volumeWithData(t, roomForBoth)
	write(t, v.home, "config/config.toml", `node_key_file = "application.db/node_key.json"`)
	names, err := v.protectedEntries()
	require.NoError(t, err)
	require.Equal(t, []string{"priv_validator_state.json"}, names)

	write(t, v.home, "config/config.toml", `node_key_file = "data/application.db/node_key.json"`)
	_, err = v.protectedEntries()
	require.ErrorContains(t, err, "inside a database")
}

func TestDataThatIsToBeKeptSurvivesTheProof(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		request nodeapi.ResyncRequest
		keepAs  string
		kept    string // the directory in old-data
	}{
		"a request":                {request: nodeapi.ResyncRequest{ID: "x"}},
		"a request that keeps it":  {request: nodeapi.ResyncRequest{ID: "x", KeepOldData: true}, kept: "x"},
		"a node that has diverged": {keepAs: "diverged", kept: "diverged"},
	} {
		v := volumeWithData(t, roomForBoth)
		_, err := v.BeginStateSync(c.request, c.keepAs)
		require.NoError(t, errors.Join(err, v.MarkSynced(), v.AcceptNewData(), v.DeletePreviousData()), name)
		require.Equal(t, c.kept != "", hasPreviousData(t, v), name)
		if c.kept != "" {
			require.FileExists(t, v.path(oldDataDir, c.kept, previousMark), name)
		}
	}
}

func TestNoDataIsDeletedWithoutARecordInTheJournal(t *testing.T) {
	t.Parallel()
	v := volumeWithData(t, roomForBoth)
	_, err := v.BeginStateSync(nodeapi.ResyncRequest{ID: "x", DeleteFirst: true}, "")
	require.NoError(t, errors.Join(err, os.Remove(v.path(journalFile))))
	write(t, v.home, journalFile+"/a directory is in its place", "")
	_, err = v.DeletePreviousDataIfFull(syscall.ENOSPC)
	require.Error(t, err)
	require.True(t, hasPreviousData(t, v))
}

func TestAcceptedDataIsDeletedBetweenTwoRecordsInTheJournal(t *testing.T) {
	t.Parallel()
	v := volumeWithData(t, roomForBoth)
	_, err := v.BeginStateSync(nodeapi.ResyncRequest{ID: "x"}, "")
	require.NoError(t, errors.Join(err, v.MarkSynced(), v.AcceptNewData()))

	readOnly := open(t, v.home)
	readOnly.writeFile = func(string, []byte) error { return syscall.EROFS }
	require.ErrorIs(t, readOnly.DeletePreviousData(), syscall.EROFS)
	require.True(t, hasPreviousData(t, v), "the journal still offers a rollback")

	require.NoError(t, v.DeletePreviousData())
	require.Empty(t, open(t, v.home).journal.ObsoleteBackups, "a later backup can have the same name")
}

func TestAFullVolumeRecordsTheDeletionWhenItHasRoom(t *testing.T) {
	t.Parallel()
	v := volumeWithData(t, roomForBoth)
	_, err := v.BeginStateSync(nodeapi.ResyncRequest{ID: "x", DeleteFirst: true}, "")
	require.NoError(t, err)
	v.writeFile = func(path string, content []byte) error { // a fake volume that the previous data fills
		if hasPreviousData(t, v) {
			return syscall.ENOSPC
		}
		return atomicfile.Write(path, content)
	}
	_, err = v.DeletePreviousDataIfFull(syscall.ENOSPC)
	require.NoError(t, err)
	require.False(t, open(t, v.home).CanRollBack())
}

func TestADirectoryThatCannotBeListedDoesNotCountAsEmpty(t *testing.T) {
	t.Parallel()
	v := open(t, t.TempDir())
	_, err := v.BeginStateSync(nodeapi.ResyncRequest{ID: "x"}, "")
	require.NoError(t, errors.Join(err, v.MarkSynced()))
	write(t, v.home, oldDataDir, "a file")
	write(t, v.home, "data", "a file")
	require.ErrorContains(t, v.AcceptNewData(), "list the previous chain data")
	require.ErrorContains(t, v.removeData(""), "list the chain data")
}
