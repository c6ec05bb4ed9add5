package node

import (
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func writeFiles(t *testing.T, home string, files map[string]string) {
	t.Helper()
	for name, content := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(home, name)), 0o700))
		write(t, filepath.Join(home, name), content)
	}
}

func TestANodeCopiesOnlyTheCodeOfASibling(t *testing.T) {
	t.Parallel()
	code := map[string]string{
		"wasm/wasm/state/wasm/a.wasm":               "x/wasm",
		"data/wasm/wasm/state/wasm/b":               "x/wasm below data",
		"ibc_08-wasm_client_data/state/wasm/c.wasm": "a light client",
		"data/08-light-client/state/wasm/d.wasm":    "a light client below data",
		"files/e":                                   "an oracle script",
	}
	others := map[string]string{
		"config/priv_validator_key.json": "key", "data/priv_validator_state.json": "state", "wasm/wasm/cache/modules/v1/a": "machine code",
		"old-data/x/state/wasm/f": "previous data",
	}
	source, target := t.TempDir(), t.TempDir()
	writeFiles(t, source, code)
	writeFiles(t, source, others)
	writeFiles(t, target, map[string]string{"files/e": "an ora"})
	server := httptest.NewServer(serveCodeFiles(source))
	t.Cleanup(server.Close)

	require.NoError(t, copyCodeFilesFrom(t.Context(), target, server.URL+codePath))
	for name, content := range code {
		require.Equal(t, content, string(read(t, target, name)))
	}
	for _, name := range append(slices.Collect(maps.Keys(others)), "data/../state/wasm/x", "files/..") {
		require.NoFileExists(t, filepath.Join(target, name))
		_, err := download(t.Context(), server.URL+codePath+name)
		require.ErrorContains(t, err, "404", name)
	}
}

func TestASiblingCannotWriteOtherFiles(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"data/priv_validator_state.json": 5, "../state/wasm/x": 5, "data/../../state/wasm/x": 5}`)
	}))
	t.Cleanup(server.Close)
	dir := t.TempDir()
	require.NoError(t, copyCodeFilesFrom(t.Context(), filepath.Join(dir, "home"), server.URL+codePath))
	written, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, written)
}
