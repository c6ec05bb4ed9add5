//go:build chain

package localnet_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/localnet"
)

// A node without its signer answers RPC requests but commits no more blocks.
func TestSignerReconnects(t *testing.T) {
	t.Parallel()
	n := localnet.Start(t, localnet.Options{Genesis: 1, Accounts: 2})
	key, config := n.Keys(1).PrivValidatorKey, filepath.Join(n.Node(1).Home, "config")
	require.NoError(t, os.Rename(filepath.Join(config, "priv_validator_key.json"), filepath.Join(config, "pub_validator_key.json")))
	follows := func() { n.WaitHeight(1, n.Height(0)+3) }

	signer := n.StartSigner(t, 1, key, localnet.FreshState)
	n.StartNode(1)
	follows()
	for range 5 {
		signer.Stop()
		signer = n.StartSigner(t, 1, key, localnet.FreshState)
		n.EndNode(1)
		n.StartNode(1)
		follows()
		signer.Stop()
		signer = n.StartSigner(t, 1, key, localnet.FreshState)
		follows()
	}
}
