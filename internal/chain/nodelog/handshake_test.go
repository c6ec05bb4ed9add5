package nodelog

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStartHeight(t *testing.T) {
	t.Parallel()
	for log, want := range map[string]int64{
		"9:41AM INF ABCI Replay Blocks appHeight=59 module=consensus stateHeight=59 storeHeight=60\n": 60,
		"INF ABCI Replay Blocks \x1b[36mappHeight=\x1b[0m0 \x1b[36mstoreHeight=\x1b[0m7\r\n":          7,
		`{"level":"info","appHeight":0,"storeHeight":0,"message":"ABCI Replay Blocks"}`:               0,
		"INF other storeHeight=3\nINF ABCI Replay Blocks\n":                                           -1,
		"ABCI Replay Blocks storeHeight=99999999999999999999":                                         -1,
	} {
		got, found := HeightAtStartup(log)
		if !found {
			got = -1
		}
		require.Equal(t, want, got, log)
	}
}
