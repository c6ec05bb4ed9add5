package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
)

func TestAnIPv6AddressIsInBrackets(t *testing.T) {
	t.Parallel()
	c := site(t)
	c.IP, c.ListenAddress = "fd00:10:244::5", "::1"
	_, err := run(t, c)
	require.NoError(t, err)
	config := settings(t, c.Home, "saw-config.toml")
	require.Subset(t, config["p2p"], map[string]any{"external_address": "[fd00:10:244::5]:26656", "laddr": "tcp://[::1]:26656"})
	require.Subset(t, config["rpc"], map[string]any{"laddr": "tcp://[::1]:26657"})

	peer := genesis.Node{NodeID: "id"}.PeerAddress(c.IP)
	require.Equal(t, "id@[fd00:10:244::5]:26656", peer)
	require.Equal(t, "http://[fd00:10:244::5]:26657", string(rpcEndpointOf(hostsOf([]string{peer})[0])))
}
