package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	chains "github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/wrapper/resync"
)

func TestAStateSyncSearchesForTwiceTheWait(t *testing.T) {
	t.Parallel()
	provider := chains.Endpoint(fakeProvider(t, func(string, string) int { return 0 }, `"earliest_block_height":"1"`, `"earliest_block_height":"8"`))
	v, err := resync.Open(t.TempDir(), discardLogger)
	require.NoError(t, err)
	d := dataSupplier{config: Config{PeerTimeout: time.Minute, Join: Join{ChainID: "recorded-1", RPC: []chains.Endpoint{provider}}}, volume: v, log: discardLogger}
	y, err := d.replaceData(t.Context(), nodeapi.ResyncRequest{}, "")
	require.NoError(t, err)

	var seen symptoms
	seen.stateSync.Searching = true
	searchAt := func(second int64) error {
		err := y.checkProgress(sample{takenAt: time.Unix(second, 0)}, seen, "validator-0")
		return err
	}
	require.NoError(t, searchAt(0))
	require.NoError(t, searchAt(119))
	require.Equal(t, fault.Transient, fault.CodeOf(searchAt(121)))
}
