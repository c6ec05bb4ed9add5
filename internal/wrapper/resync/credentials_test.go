package resync

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

func TestAnArchiveWhoseURLIsInAVariable(t *testing.T) {
	url, downloads := publish(t, fakeHome(t, "test-1", 90, "new"), 0)
	home := fakeHome(t, "test-1", 50, "old")
	var log bytes.Buffer
	restore := func(id string) error {
		request := nodeapi.ResyncRequest{ID: id, SnapshotURL: "{ROLLCALL_RPC_SNAPSHOT}", ChainID: "test-1"}
		return Restore(t.Context(), home, request, slog.New(slog.NewJSONHandler(&log, nil)))
	}
	t.Setenv("ROLLCALL_RPC_SNAPSHOT", "")
	err := restore("1")
	require.Equal(t, fault.Refused, fault.CodeOf(err))
	require.ErrorContains(t, err, "ROLLCALL_RPC_SNAPSHOT, which is not set")

	t.Setenv("ROLLCALL_RPC_SNAPSHOT", strings.Replace(url, "://", "://ann:s3cret@", 1)+"?token=s3cret\n")
	require.NoError(t, restore("2"))
	require.EqualValues(t, 1, downloads.Load())
	require.NotContains(t, log.String()+fmt.Sprint(files(t, home)), "s3cret")
}
