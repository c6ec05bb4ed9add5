package join

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// archive packs files, each of which has its name for content.
func archive(t *testing.T, names ...string) []byte {
	t.Helper()
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, name := range names {
		require.NoError(t, w.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: 0o644, Size: int64(len(name))}))
		_, err := w.Write([]byte(name))
		require.NoError(t, err)
	}
	require.NoError(t, w.WriteHeader(&tar.Header{Typeflag: tar.TypeSymlink, Name: "data/link", Linkname: "/"}))
	require.NoError(t, w.Close())
	return b.Bytes()
}

func zipped(t *testing.T, text []byte) []byte {
	t.Helper()
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, err := z.Write(text)
	require.NoError(t, err)
	require.NoError(t, z.Close())
	return b.Bytes()
}

func TestASnapshotBringsDataAndNoKeys(t *testing.T) {
	t.Parallel()
	whole := archive(t, "README", "./data/state.db/1.ldb", "data/priv_validator_state.json", "data/x/node_key.json", "wasm/code", "config/config.toml", "../outside", "data/../../outside", "/data/root")
	for name, scene := range map[string]struct {
		body []byte
		code fault.Code
		want string
	}{
		"tar":         {body: whole},
		"packed":      {body: zipped(t, whole)},
		"cut":         {whole[:1540], fault.Transient, "unexpected EOF"},
		"cut, packed": {zipped(t, whole)[:200], fault.Transient, "unexpected EOF"},
		"no data":     {archive(t, "config/config.toml"), fault.Config, "the snapshot must have a top-level data directory, and the volume must not have a data directory yet"},
		"a web page":  {bytes.Repeat([]byte("<html>"), 1000), fault.Config, "a snapshot must be a tar archive of a node's data directory, optionally compressed with gzip"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(scene.body) }))
			t.Cleanup(s.Close)
			home := filepath.Join(t.TempDir(), "home")
			err := Unpack(t.Context(), s.URL, home)
			var found []string
			require.NoError(t, filepath.WalkDir(filepath.Dir(home), func(path string, d fs.DirEntry, err error) error {
				if err == nil && !d.IsDir() {
					found = append(found, path)
				}
				return err
			}))
			if scene.want != "" {
				require.ErrorContains(t, err, scene.want)
				require.Equal(t, scene.code, fault.CodeOf(err))
				require.NoDirExists(t, home+"/data", "all or nothing")
				return
			}
			require.NoError(t, err)
			require.Equal(t, []string{home + "/data/state.db/1.ldb", home + "/wasm/code"}, found)
			text, err := os.ReadFile(found[1])
			require.NoError(t, err)
			require.Equal(t, "wasm/code", string(text))
			require.NoError(t, IsSnapshot(t.Context(), s.URL))
		})
	}
}

func TestWhatIsNoSnapshotIsToldBeforeItIsLoaded(t *testing.T) {
	t.Parallel()
	for want, body := range map[string][]byte{
		"is not a snapshot: ": []byte("{}"),
		"has no top-level data directory; create the archive in the node's home directory": archive(t, "osmosisd/data/x"),
	} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(body) }))
		err := IsSnapshot(t.Context(), s.URL)
		s.Close()
		require.ErrorContains(t, err, want)
		require.Equal(t, fault.Config, fault.CodeOf(err))
	}
}
