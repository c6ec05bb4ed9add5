// Package wallet signs transactions offline with a chain's own CLI, as an operator with a cold key does.
package wallet

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Account is one key, or a 2-of-3 multisig of members.
type Account struct {
	Name    string
	Members []string
}

// The accounts of every wallet.
var (
	OneKey   = Account{Name: "cold"}
	Multisig = Account{Name: "treasury", Members: []string{"first", "second", "third"}}
)

// Wallet is a chain's CLI with a keyring of its own. It never contacts a node.
type Wallet struct{ binary, home string }

// New returns a wallet with new keys for OneKey and Multisig.
func New(t *testing.T, binary string) Wallet {
	t.Helper()
	w := Wallet{binary: binary, home: t.TempDir()}
	for _, name := range append([]string{OneKey.Name}, Multisig.Members...) {
		w.run(t, "keys", "add", name)
	}
	w.run(t, "keys", "add", Multisig.Name, "--multisig="+strings.Join(Multisig.Members, ","), "--multisig-threshold=2")
	return w
}

func (w Wallet) run(t *testing.T, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), w.binary, append(args, "--home", w.home, "--keyring-backend=test")...)
	cmd.Env = append(cmd.Environ(), "HOME="+w.home) // pocketd uses its default home despite --home
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%s\n%s", cmd, &stderr)
	return strings.TrimSpace(string(out))
}

// Address returns an account's address.
func (w Wallet) Address(t *testing.T, a Account) string {
	t.Helper()
	return w.run(t, "keys", "show", a.Name, "--address")
}

// Request is an unsigned transaction, and the commands that "kubectl rollcall tx show" prints for it.
type Request struct {
	Account  Account
	Unsigned string
	// Commands are the arguments that sign with one key, sign as a member, and combine signatures.
	Commands [3]string
}

// Sign runs the commands of a request with further flags, and returns the signed transaction. The
// first and the last member sign for a multisig.
func (w Wallet) Sign(t *testing.T, r Request, flags ...string) string {
	t.Helper()
	dir := t.TempDir()
	unsigned, signed := filepath.Join(dir, "unsigned.json"), filepath.Join(dir, "signed.json")
	require.NoError(t, os.WriteFile(unsigned, []byte(r.Unsigned), 0o600))
	values := map[string][]string{"unsigned.json": {unsigned}, "signed.json": {signed}, "KEY": {r.Account.Name}, "MULTISIG": {r.Account.Name}}
	run := func(command string) {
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
	if members := r.Account.Members; members == nil {
		run(r.Commands[0])
	} else {
		for _, member := range []string{members[0], members[2]} {
			signature := filepath.Join(dir, member+".json")
			values["MEMBER"], values["MEMBER.json"] = []string{member}, []string{signature}
			values["MEMBER.json..."] = append(values["MEMBER.json..."], signature)
			run(r.Commands[1])
		}
		run(r.Commands[2])
	}
	content, err := os.ReadFile(signed)
	require.NoError(t, err)
	return string(content)
}
