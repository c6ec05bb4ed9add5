package cli

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/state/backup"
)

// The test is not parallel, because it counts the allocations of the process.
func TestOversizedYAMLIsRefusedWithItsLimit(t *testing.T) {
	aliases := "name: a\ngenesis:\n  a: &a " + strings.Repeat("x", 100<<10) + "\n  b: [" + strings.Repeat("*a,", 1000) + "]\n"
	nested := "name: a\ngenesis: " + strings.Repeat("{a: ", 9000) + strings.Repeat("}", 9000)
	for _, text := range []string{aliases, nested, "name: " + strings.Repeat("x", 5<<20)} {
		file := filepath.Join(t.TempDir(), "input.yaml")
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := loadProfile("", file)
		require.ErrorContains(t, err, "the limit of")
		_, err = backup.Parse([]byte(text), file)
		require.ErrorContains(t, err, "the limit of")
		runtime.ReadMemStats(&after)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(64<<20))
	}
}
