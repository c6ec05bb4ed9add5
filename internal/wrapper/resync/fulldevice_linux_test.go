package resync

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/wrapper/join"
)

// Every write to /dev/full fails as on a volume that has less room than it reports.
func TestAPartlyExtractedArchiveIsNotInstalled(t *testing.T) {
	t.Parallel()
	v := volumeWithData(t, func(int64) int64 { return 1 << 30 })
	require.NoError(t, os.MkdirAll(v.path(stagingDir, join.AppDB), 0o700))
	require.NoError(t, os.Symlink("/dev/full", v.path(stagingDir, previousMark)))
	url, _ := publish(t, fakeHome(t, "a-1", 90, "new"), 0)
	require.ErrorIs(t, v.downloadArchive(t.Context(), nodeapi.ResyncRequest{SnapshotURL: url}, ExpectedChain{ID: "a-1"}), join.ErrTooLarge)
	require.True(t, hasPreviousData(t, v))
}
