package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheReference(t *testing.T) {
	repo, dir := os.DirFS("../.."), t.TempDir()
	require.NoError(t, generate(repo, dir, false))

	for file, parts := range map[string][]string{
		"cli.md":        {"\n## new devnet\n", "| `--network string` |", "| `--at-once N\\|auto` | `1` |"},
		"operations.md": {"| `--lock-wait` | `lockWait` | `ROLLCALL_LOCK_WAIT` | `10m` |", "| `ROLLCALL_READY_TIMEOUT` | `1h` |", "| `--in`, `--out` | `side` |"},
		"steps.md":      {"\n## wait-ready\n\nThis step ", "| `ROLLCALL_TROUBLE_AFTER` | duration | `45s` |"},
		"api.md":        {"| `spec.chain.chainID` | string | required |", "| `spec.safety.minValidators` | integer | `4` |", "| `status.roster[].address` |"},
	} {
		text, err := os.ReadFile(filepath.Join(dir, file))
		require.NoError(t, err)
		for _, part := range parts {
			require.Contains(t, string(text), part, file)
		}
	}

	t.Setenv("HOME", t.TempDir())
	require.NoError(t, generate(repo, dir, true), "the pages do not depend on the user")

	edited := filepath.Join(dir, "api.md")
	require.NoError(t, os.WriteFile(edited, []byte("edited\n"), 0o600))
	require.ErrorContains(t, generate(repo, dir, true), "api.md is outdated")
	text, err := os.ReadFile(edited)
	require.NoError(t, err)
	require.Equal(t, "edited\n", string(text), "a check writes nothing")
}

func TestATableCellStaysOneCell(t *testing.T) {
	t.Parallel()
	require.Equal(t, "| a\\|b c | | \\<name> `<kept>` |", tableRow([]string{"a|b\nc", "", plain("<name> `<kept>`")}))
}
