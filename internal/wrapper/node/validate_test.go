package node

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestWhichCommandValidatesTheGenesis(t *testing.T) {
	const script = `#!/bin/sh
case "$1" in
validate-genesis) accepted=usual ;;
check) accepted=custom ;;
*) echo "unknown command"; exit 1 ;;
esac
read -r draft < "$2"
[ "$draft" = "$accepted" ]
`
	bin := t.TempDir()
	t.Setenv("PATH", bin)
	require.NoError(t, os.WriteFile(filepath.Join(bin, "chaind"), []byte(script), 0o755))
	for name, c := range map[string]struct {
		subcommand, draft string
		want              fault.Code
	}{
		"a usual command accepts":       {"", "usual", fault.OK},
		"a usual command rejects":       {"", "custom", fault.Config},
		"the chosen command accepts":    {"check", "custom", fault.OK},
		"the chosen command rejects":    {"check", "usual", fault.Config},
		"the chosen command is unknown": {"typo", "usual", fault.Config},
		"validation is skipped":         {SkipValidation, "invalid", fault.OK},
	} {
		dir := t.TempDir()
		write(t, filepath.Join(dir, genesis.DraftFile), c.draft)
		err := ValidateGenesis(t.Context(), Config{BinaryName: "chaind", Home: dir, MemoryDir: dir}, c.subcommand, dir, discardLogger)
		require.Equal(t, c.want, fault.CodeOf(err), "%s: %v", name, err)
		if c.want == fault.OK {
			require.Equal(t, c.draft, string(read(t, dir, genesis.ValidatedFile)), name)
		} else {
			require.NoFileExists(t, filepath.Join(dir, genesis.ValidatedFile), name)
		}
	}
}
