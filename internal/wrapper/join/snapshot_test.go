package join

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// pack returns a tar archive of pairs of a name and a content. A content "-> x" is a symbolic
// link, and "=> x" a hard link.
func pack(t *testing.T, files ...string) []byte {
	t.Helper()
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for file := range slices.Chunk(files, 2) {
		h, content := &tar.Header{Typeflag: tar.TypeReg, Name: file[0], Mode: 0o644}, file[1]
		for prefix, kind := range map[string]byte{"-> ": tar.TypeSymlink, "=> ": tar.TypeLink} {
			if target, is := strings.CutPrefix(content, prefix); is {
				h.Typeflag, h.Linkname, content = kind, target, ""
			}
		}
		h.Size = int64(len(content))
		require.NoError(t, w.WriteHeader(h))
		_, err := io.WriteString(w, content)
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())
	return b.Bytes()
}

func compress(t *testing.T, format string, plain []byte) []byte {
	t.Helper()
	var b bytes.Buffer
	var w io.WriteCloser
	switch format {
	case "gzip":
		w = gzip.NewWriter(&b)
	case "lz4":
		w = lz4.NewWriter(&b)
	case "zstd":
		var err error
		w, err = zstd.NewWriter(&b)
		require.NoError(t, err)
	default:
		return plain
	}
	_, err := w.Write(plain)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	return b.Bytes()
}

// flip changes one byte; a negative offset counts from the end.
func flip(data []byte, offset int) []byte {
	data = slices.Clone(data)
	data[(offset+len(data))%len(data)] ^= 0xff
	return data
}

// noise is content that compression stores unchanged.
func noise(size int) string {
	b := make([]byte, size)
	_, _ = rand.Read(b)
	return string(b)
}

func publish(t *testing.T, body []byte) string {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(body) }))
	t.Cleanup(s.Close)
	return s.URL + "/snapshot?token=hidden"
}

var plenty = DiskSpace{FreeNow: 1 << 40, FreeAfterDeletion: 1 << 40}

// extract returns the files that an archive leaves in and beside its directory.
func extract(t *testing.T, a Archive, room DiskSpace) (map[string]string, Extracted, error) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "home")
	x, failure := a.Extract(t.Context(), dir, room)
	files := map[string]string{}
	require.NoError(t, filepath.WalkDir(filepath.Dir(dir), func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		files[strings.TrimPrefix(path, dir+"/")] = string(content)
		return err
	}))
	return files, x, failure
}

func TestASnapshotBringsChainDataAndNoKeys(t *testing.T) {
	t.Parallel()
	whole := pack(t, "README", "x", "./data/state.db/1.ldb", "a", "data/state.db/2.ldb", "=> ./data/state.db/1.ldb", "wasm/code", "b", "ibc_08-wasm/code", "c",
		"data/upgrade-info.json", "d", "data/blockstore.db/1.ldb", "e", "data/application.db/1.ldb", "f",
		"data/priv_validator_state.json", "x", "data/identity.json", "x", "data/released_key.json", "x", "data/x/node_key.json", "x", "config/config.toml", "x",
		"cosmovisor/current/bin/d", "x", "keyring-test/a.info", "x", "../outside", "x", "data/../../outside", "x", "/outside", "x", "lib/libwasmvm.so", "-> libwasmvm.so.2", "data/link", "-> /")
	for _, format := range []string{"tar", "gzip", "zstd", "lz4"} {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			body := compress(t, format, whole)
			var read int64
			a := Archive{URL: publish(t, body), SHA256: Digest(body), Progress: func(bytes, _ int64) { read = bytes }}
			files, x, err := extract(t, a, plenty)
			require.NoError(t, err)
			require.True(t, x.Complete)
			require.Equal(t, map[string]string{
				"data/state.db/1.ldb": "a", "data/state.db/2.ldb": "a", "wasm/code": "b", "ibc_08-wasm/code": "c", "data/upgrade-info.json": "d", "data/blockstore.db/1.ldb": "e",
				"data/application.db/1.ldb": "f",
			}, files)
			require.EqualValues(t, len(body), read)
			require.NoError(t, CheckSnapshotURL(t.Context(), a.URL))
		})
	}
}

func TestTheLayoutIsDecidedOnceForAnArchive(t *testing.T) {
	t.Parallel()
	for name, scene := range map[string]struct {
		dataDir                string
		entries, want, skipped []string
	}{
		"made inside data": {
			dataDir: "./",
			entries: []string{"./wasm/early", "./snapshots/metadata.db/1", "./priv_validator_state.json", "./state.db/1", "./wasm/late"},
			want:    []string{"data/wasm/early", "data/snapshots/metadata.db/1", "data/state.db/1", "data/wasm/late"},
			skipped: []string{"priv_validator_state.json"},
		},
		"a top folder": {
			dataDir: ".gaia/data/",
			entries: []string{".gaia/config/app.toml", ".gaia/wasm/early", ".gaia/data-backup-1/state.db/1", ".gaia/data/state.db/1", ".gaia/data/wasm/x", "other/copy/state.db/2"},
			want:    []string{"wasm/early", "data/state.db/1", "data/wasm/x"},
			skipped: []string{".gaia/config", ".gaia/data-backup-1", "other"},
		},
		"a data directory with another name": {
			dataDir: "snapshot-7/",
			entries: []string{"README", "snapshot-7/wasm/x", "snapshot-7/application.db/1", "more/x"},
			want:    []string{"data/wasm/x", "data/application.db/1"},
			skipped: []string{"README", "more"},
		},
		"other directories": {
			dataDir: "data/",
			entries: []string{"old-data/x/data/state.db/1", "data/state.db/1", "files/x", "oracle/x", ".ssh/x", "config/app.toml", "resync.json"},
			want:    []string{"data/state.db/1", "files/x", "oracle/x"},
			skipped: []string{"old-data", ".ssh", "config", "resync.json"},
		},
	} {
		var pairs []string
		for _, entry := range scene.entries {
			pairs = append(pairs, entry, "x")
		}
		for _, database := range []string{"application.db", "blockstore.db", "state.db"} {
			pairs, scene.want = append(pairs, scene.dataDir+database+"/last", "x"), append(scene.want, "data/"+database+"/last")
		}
		a := Archive{URL: publish(t, pack(t, pairs...))}
		files, x, err := extract(t, a, plenty)
		require.NoError(t, err, name)
		require.ElementsMatch(t, scene.want, slices.Collect(maps.Keys(files)), name)
		require.ElementsMatch(t, scene.skipped, x.Skipped, name)
		require.EqualValues(t, len(files)*blockSize, x.Size, name)
		require.NoError(t, CheckSnapshotURL(t.Context(), a.URL), name)
	}
}

// databases returns the entries of a complete data directory, with a content that identifies that directory.
func databases(dir, content string) []string {
	return []string{dir + "application.db/1", content, dir + "blockstore.db/1", content, dir + "state.db/1", content}
}

func TestAnOldCopyIsNeverInstalledInPlaceOfTheData(t *testing.T) {
	t.Parallel()
	for name, entries := range map[string][]string{
		"a copy before the data":       slices.Concat(databases(".c/data.bak/", "old"), []string{".c/wasm/1", "new"}, databases(".c/data/", "new")),
		"two copies before the data":   slices.Concat(databases("a/", "old"), databases("b/", "old"), databases("data/", "new"), []string{"wasm/1", "new"}),
		"a copy after the data":        slices.Concat([]string{"wasm/1", "new"}, databases("data/", "new"), databases("data.old/", "old")),
		"a copy of a whole home":       slices.Concat(databases("backup/data/", "old"), databases("data/", "new"), []string{"wasm/1", "new"}),
		"absolute paths, as of tar -P": slices.Concat(databases("/root/.c/data/", "new"), []string{"/root/.c/wasm/1", "new"}),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := Archive{URL: publish(t, pack(t, entries...))}
			files, x, err := extract(t, a, plenty)
			require.NoError(t, err)
			require.Equal(t, map[string]string{"data/application.db/1": "new", "data/blockstore.db/1": "new", "data/state.db/1": "new", "wasm/1": "new"}, files)
			require.EqualValues(t, len(files)*blockSize, x.Size)
			require.NoError(t, CheckSnapshotURL(t.Context(), a.URL))
		})
	}
}

func TestAnArchiveWithIncompleteOrAmbiguousDataIsRefused(t *testing.T) {
	t.Parallel()
	data := databases("data/", "x")
	for name, c := range map[string]struct {
		entries []string
		want    string
	}{
		"no application database":     {data[2:], "has no data/application.db"},
		"no blocks":                   {slices.Concat(data[:2], data[4:]), "has no data/blockstore.db"},
		"a link in place of it":       {slices.Concat([]string{"data/application.db", "-> /mnt/application.db"}, data[2:]), `"data/application.db" as a symbolic link`},
		"a link inside a database":    {slices.Concat(data, []string{"data/state.db/2", "-> /mnt/2"}), `"data/state.db/2" as a symbolic link`},
		"a link to the contracts":     {slices.Concat([]string{"wasm", "-> /mnt/wasm"}, data), `"wasm" as a symbolic link`},
		"only the copy is complete":   {slices.Concat(databases("data.bak/", "x"), data[2:]), "has no data/application.db"},
		"the homes of two nodes":      {slices.Concat(databases("a/data/", "x"), databases("b/data/", "x")), `two data directories, "a/data" and "b/data"`},
		"two copies with other names": {slices.Concat(databases("monday/", "x"), databases("friday/", "x")), `two data directories, "monday" and "friday"`},
		"data at two levels":          {slices.Concat(databases("./", "x"), data), `two data directories, "." and "data"`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// The previous data may be deleted for an archive that does not fit yet, so such an archive is refused too.
			for _, room := range []DiskSpace{plenty, {FreeAfterDeletion: plenty.FreeAfterDeletion}} {
				_, _, err := extract(t, Archive{URL: publish(t, pack(t, c.entries...))}, room)
				require.ErrorContains(t, err, c.want)
				require.Equal(t, fault.Config, fault.CodeOf(err))
			}
		})
	}
}

func TestBadArchivesAreRefused(t *testing.T) {
	t.Parallel()
	const size = 200 << 10
	whole := pack(t, "data/state.db/1.ldb", noise(size), "data/application.db/1.ldb", noise(size))
	type scene struct {
		body         []byte
		sha256, want string
	}
	scenes := map[string]scene{
		"cut between two files": {body: whole[:512+size], want: "is truncated"},
		"cut within a file":     {body: whole[:size], want: "is truncated"},
		"another digest":        {body: flip(whole, size), sha256: Digest(whole), want: "expected " + Digest(whole)},
		"no data":               {body: pack(t, "osmosisd/data/x", "x"), want: "has no application.db or state.db in any directory"},
		"a web page":            {body: bytes.Repeat([]byte("<html>"), 1000), want: "is not a snapshot: archive/tar: invalid tar header; " + formatAdvice},
		"an empty file":         {want: "is not a snapshot"},
		"xz":                    {body: []byte("\xfd7zXZ\x00rest"), want: "unsupported format xz"},
	}
	for _, format := range []string{"gzip", "zstd", "lz4"} {
		body := compress(t, format, whole)
		scenes["a changed byte in "+format] = scene{body: flip(body, size/2), want: "is damaged"}
		scenes["half of "+format] = scene{body: body[:len(body)/2], want: "is truncated"}
		scenes["no checksum in "+format] = scene{body: body[:len(body)-4], want: "is truncated"}
	}
	for name, scene := range scenes {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// An archive that does not fit yet is verified like any other.
			for _, room := range []DiskSpace{plenty, {FreeAfterDeletion: plenty.FreeAfterDeletion}} {
				_, _, err := extract(t, Archive{URL: publish(t, scene.body), SHA256: scene.sha256}, room)
				require.ErrorContains(t, err, scene.want)
				require.Equal(t, fault.Config, fault.CodeOf(err))
				require.NotContains(t, err.Error(), "hidden")
			}
		})
	}
}

func TestAnArchiveIsWrittenOnlyAsFarAsThereIsRoom(t *testing.T) {
	t.Parallel()
	large := strings.Repeat("x", 1<<20)
	a := Archive{URL: publish(t, compress(t, "lz4", pack(t, "data/application.db/1", "a", "wasm/1", "b", "data/application.db/2", large, "data/state.db/1", "c", "data/blockstore.db/1", "d")))}

	files, x, err := extract(t, a, DiskSpace{FreeNow: 64 << 10, FreeAfterDeletion: 2 << 20})
	require.NoError(t, err)
	require.Equal(t, Extracted{Size: 1<<20 + 4*blockSize, HasStateDB: true, ExtraDir: "wasm"}, x)
	require.Equal(t, map[string]string{"data/state.db/1": "c"}, files, "the state database identifies the chain")

	files, x, err = extract(t, a, DiskSpace{FreeAfterDeletion: 2 << 20})
	require.NoError(t, err)
	require.False(t, x.HasStateDB)
	require.Empty(t, files)

	_, _, err = extract(t, a, DiskSpace{FreeNow: 64 << 10, FreeAfterDeletion: 512 << 10})
	require.ErrorIs(t, err, ErrTooLarge)
	require.ErrorContains(t, err, "it needs at least 1.0 MiB, and 512.0 KiB is available")
}

func TestWhatIsNoSnapshotIsReportedBeforeItIsDownloaded(t *testing.T) {
	t.Parallel()
	for want, body := range map[string][]byte{"is not a snapshot: ": []byte("{}"), "has no application.db or state.db": pack(t, "osmosisd/data/x", "x")} {
		err := CheckSnapshotURL(t.Context(), publish(t, body))
		require.ErrorContains(t, err, want)
		require.Equal(t, fault.Config, fault.CodeOf(err))
	}
}
