package gate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

func TestWhatAStartShowsAboutTheData(t *testing.T) {
	t.Parallel()
	const line = "INF ABCI Replay Blocks storeHeight="
	for name, c := range map[string]struct {
		before int64
		log    string
		status *chain.Node
		want   dataState
	}{
		"nothing yet":                        {100, "", nil, nodeNotStarted},
		"the log precedes the migration":     {100, line + "100", nil, dataKept},
		"a rollback by one block":            {100, line + "99", nil, dataKept},
		"a node that has caught up again":    {100, line + "0", &chain.Node{Height: 105}, dataLost},
		"an older snapshot":                  {100, "", &chain.Node{Height: 50}, dataLost},
		"an unknown height and no block":     {1, "", &chain.Node{}, dataLost},
		"a young chain without the log line": {100, "", &chain.Node{Height: 100}, dataPossiblyResynced},
		"more blocks than a node can sync":   {1e6, "", &chain.Node{Height: 1e6}, dataKept},
		"possibly a state sync":              {1e6, "", &chain.Node{Height: 1e6, Earliest: 1e6 - 50}, dataPossiblyResynced},
	} {
		got, _ := classifyData(c.before, c.log, c.status, 10*time.Second)
		require.Equal(t, c.want, got, name)
	}
}
