//go:build e2e && live

package interactions

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/daemons"
)

// liveAccount is an operator's account in the wallet: one key, or a 2-of-3 multisig of members.
type liveAccount struct {
	name    string
	members []string
}

var (
	liveMultisig = liveAccount{name: "treasury", members: []string{"first", "second", "third"}}
	liveOneKey   = liveAccount{name: "cold"}
)

// liveWallet is the chain's own CLI with a keyring outside the cluster. It never contacts a node.
type liveWallet struct{ binary, home string }

func liveNewWallet(t *testing.T, rotatesKeys bool, accounts []liveAccount) liveWallet {
	t.Helper()
	w := liveWallet{binary: binary(t, "demo-chain"), home: t.TempDir()}
	if rotatesKeys {
		daemon, err := daemons.Find("demo-chain")
		require.NoError(t, err)
		w.binary, err = daemon.Binary(t.Context())
		require.NoError(t, err)
	}
	for _, a := range accounts {
		add := []string{"keys", "add", a.name}
		for _, member := range a.members {
			w.run(t, "keys", "add", member)
		}
		if a.members != nil {
			add = append(add, "--multisig="+strings.Join(a.members, ","), "--multisig-threshold=2")
		}
		w.run(t, add...)
	}
	return w
}

func (w liveWallet) run(t *testing.T, args ...string) string {
	t.Helper()
	return strings.TrimSpace(execute(t, "", w.binary, append(args, "--home", w.home, "--keyring-backend=test")...))
}

func (w liveWallet) address(t *testing.T, a liveAccount) string {
	t.Helper()
	return w.run(t, "keys", "show", a.name, "--address")
}

// liveRequest is the output of "tx show".
type liveRequest struct {
	account  liveAccount
	unsigned string
	// commands are the lines that sign with one key, sign as a member, and combine signatures.
	commands []string
}

func (l *live) request(t *testing.T, ordinal int) liveRequest {
	t.Helper()
	r := liveRequest{account: l.operators[ordinal]}
	r.unsigned = execute(t, "", "kubectl-rollcall", "-n", l.ours.namespace, "tx", "show", validator(ordinal))
	p := l.ours.submit(t, "tx", "show")
	l.ours.requireExit(t, p, fault.OK)
	for line := range strings.Lines(p.output.String()) {
		if command, found := strings.CutPrefix(line, "  BINARY "); found {
			r.commands = append(r.commands, command)
		}
	}
	require.Len(t, r.commands, 3, "signing commands in\n%s", &p.output)
	return r
}

// sign signs the prepared transaction of a validator, and returns the file's path.
func (l *live) sign(t *testing.T, ordinal int) string {
	t.Helper()
	return l.wallet.sign(t, l.request(t, ordinal))
}

// sign runs the commands of a request as they are printed, and returns the signed file's path. The
// first and the last member sign for a multisig. flags are added to every command.
func (w liveWallet) sign(t *testing.T, r liveRequest, flags ...string) string {
	t.Helper()
	unsigned := liveFile(t, r.unsigned)
	dir := filepath.Dir(unsigned)
	run := func(command string, values map[string][]string) {
		values["unsigned.json"], values["signed.json"] = []string{unsigned}, []string{filepath.Join(dir, "signed.json")}
		values["KEY"], values["MULTISIG"] = []string{r.account.name}, []string{r.account.name}
		var args []string
		for word := range strings.FieldsSeq(command) {
			if value, isPlaceholder := values[word]; isPlaceholder {
				args = append(args, value...)
			} else {
				args = append(args, word)
			}
		}
		w.run(t, slices.Concat(args, flags)...)
	}
	if members := r.account.members; members == nil {
		run(r.commands[0], map[string][]string{})
	} else {
		var signatures []string
		for _, member := range []string{members[0], members[2]} {
			signature := filepath.Join(dir, member+".json")
			run(r.commands[1], map[string][]string{"MEMBER": {member}, "MEMBER.json": {signature}})
			signatures = append(signatures, signature)
		}
		run(r.commands[2], map[string][]string{"MEMBER.json...": signatures})
	}
	return filepath.Join(dir, "signed.json")
}

// liveFile writes a file into a new directory, and returns its path.
func liveFile(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "tx.json")
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func liveRead(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(content)
}
