//go:build e2e

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/daemons"
	"github.com/rollcall-dev/rollcall/test/wallet"
)

// liveWallet returns a wallet with the CLI of the chain's release.
func liveWallet(t *testing.T, rotatesKeys bool) wallet.Wallet {
	t.Helper()
	if !rotatesKeys {
		return wallet.New(t, binary(t, "demo-chain"))
	}
	daemon, err := daemons.Find("demo-chain")
	require.NoError(t, err)
	path, err := daemon.Binary(t.Context())
	require.NoError(t, err)
	return wallet.New(t, path)
}

// request returns the output of "tx show" for a validator.
func (l *live) request(t *testing.T, ordinal int) wallet.Request {
	t.Helper()
	p := l.ours.submit(t, "tx", "show")
	l.ours.requireExit(t, p, fault.OK)
	var commands []string
	for line := range strings.Lines(p.output.String()) {
		if command, found := strings.CutPrefix(line, "  BINARY "); found {
			commands = append(commands, command)
		}
	}
	require.Len(t, commands, 3, "signing commands in\n%s", &p.output)
	unsigned := execute(t, "", "kubectl-rollcall", "-n", l.ours.namespace, "tx", "show", validator(ordinal))
	return wallet.Request{Account: l.operators[ordinal], Unsigned: unsigned, Commands: [3]string(commands)}
}

// sign signs the prepared transaction of a validator, and returns the file's path.
func (l *live) sign(t *testing.T, ordinal int) string {
	t.Helper()
	return liveFile(t, l.wallet.Sign(t, l.request(t, ordinal)))
}

// liveFile writes a file into a new directory, and returns its path.
func liveFile(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "signed.json")
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}
