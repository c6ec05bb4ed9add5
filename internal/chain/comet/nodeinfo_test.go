package comet

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhereANodesPeersAre(t *testing.T) {
	t.Parallel()
	const ids = "00326a3fb1aecf2d18025b0a231db406df37f8a3"
	for name, scene := range map[string]struct{ status, want string }{
		"its own word":          {"tcp://192.0.2.8:26000", ids + "@192.0.2.8:26000"},
		"without a scheme":      {"node.example.com:26656", ids + "@node.example.com:26656"},
		"on every address":      {"tcp://0.0.0.0:26656", ids + "@127.0.0.1:26656"},
		"on every IPv6 address": {"tcp://[::]:26656", ids + "@127.0.0.1:26656"},
		"no port":               {"tcp://192.0.2.8", ""},
		"two in one":            {"tcp://x,y:26656", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFakeNode(t, map[string]string{
				"status": strings.Replace(recorded(t, "status"), "tcp://127.58.216.1:26656", scene.status, 1), "net_info": recorded(t, "net_info"),
			})
			all, err := New().Peers(t.Context(), f.Endpoint, 3)
			require.NoError(t, err)
			if scene.want != "" {
				require.Equal(t, scene.want, all[0])
			}
			require.Len(t, all, 3, "no more than asked for")
			require.Contains(t, all, "0510418aeac21727b54d868b23d8b5f11f3a05a3@127.58.216.4:26656")
		})
	}
}

func TestWhatAJoiningNodeAsks(t *testing.T) {
	t.Parallel()
	f := newFakeNode(t, map[string]string{"status": recorded(t, "status"), "commit": recorded(t, "commit")})
	says, err := New().TxIndex(t.Context(), f.Endpoint)
	require.NoError(t, err)
	require.Equal(t, "on", says)
	commit, err := parseCommit(result(t, "commit"))
	require.NoError(t, err)
	hash, at, err := New().BlockHash(t.Context(), f.Endpoint, commit.height)
	require.NoError(t, err)
	require.Regexp(t, "^[0-9A-F]{64}$", hash)
	require.Equal(t, commit.time, at)
}
