//go:build integration && daemons

package integration

import (
	"encoding/hex"
	"encoding/json"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/decred/dcrd/bech32"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/test/daemons"
)

// What cosmos/evm's own tool makes of the words of Ethereum's test networks is what everybody
// knows, and what the adapter makes of them.
func TestTheChainsOwnToolMakesTheSameAddresses(t *testing.T) {
	d, err := daemons.Find("evmd")
	require.NoError(t, err)
	program, err := d.Binary(t.Context())
	require.NoError(t, err)
	words := strings.Repeat("test ", 11) + "junk"
	home := t.TempDir()
	for i, known := range []string{"f39fd6e51aad88f6f4ce6ab8827279cfffb92266", "70997970c51812dc3a010c7d01b50e0d17dc79c8", "3c44cdddb6a900fa2b585dd299e03d12fa4293bc"} {
		cmd := exec.CommandContext(t.Context(), program, "keys", "add", "operator-"+strconv.Itoa(i), "--recover", "--index", strconv.Itoa(i),
			"--keyring-backend", "test", "--home", home, "--output", "json")
		cmd.Stdin = strings.NewReader(words + "\n")
		out, err := cmd.Output()
		require.NoError(t, err)
		var made struct{ Address string }
		require.NoError(t, json.Unmarshal(out, &made), "%s", out)
		_, raw, err := bech32.DecodeToBase256(made.Address)
		require.NoError(t, err)
		require.Equal(t, known, hex.EncodeToString(raw))

		options := daemonOptions(d)
		options["operatorIndex"] = cosmos.OrdinalPlaceholder
		a, err := cosmos.New(options, "test-1", []chain.Endpoint{"http://127.0.0.1:1"})
		require.NoError(t, err)
		id, err := a.Identity(keys.Validator{Ordinal: i, Consensus: make([]byte, 32), Operator: keys.Secret(words)})
		require.NoError(t, err)
		require.Equal(t, made.Address, id.Account)
	}
}
