package resync

import (
	"archive/tar"
	"bytes"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/syndtr/goleveldb/leveldb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

const (
	statePath = "data/priv_validator_state.json"
	signed    = `{"height":"70","round":1,"step":2,"signature":"AA=="}`
)

var quiet = slog.New(slog.DiscardHandler)

func write(t *testing.T, home, name, content string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(home, name)), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(home, name), []byte(content), 0o600))
}

func files(t *testing.T, home string) map[string]string {
	t.Helper()
	all := map[string]string{}
	require.NoError(t, fs.WalkDir(os.DirFS(home), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || name == journalFile {
			return err
		}
		content, err := os.ReadFile(filepath.Join(home, name))
		all[name] = string(content)
		return err
	}))
	return all
}

// fakeHome has a real state database with the fields that ReadHead reads, and a fake application
// database whose content is mark.
func fakeHome(t *testing.T, chainID string, height uint64, mark string) string {
	t.Helper()
	home := t.TempDir()
	db, err := leveldb.OpenFile(filepath.Join(home, "data", "state.db"), nil)
	require.NoError(t, err)
	state := protowire.AppendString(protowire.AppendTag(nil, 2, protowire.BytesType), chainID)
	state = protowire.AppendVarint(protowire.AppendTag(state, 3, protowire.VarintType), height)
	require.NoError(t, db.Put([]byte("stateKey"), state, nil))
	require.NoError(t, db.Close())
	write(t, home, "data/application.db/mark", mark)
	write(t, home, "data/blockstore.db/LOCK", "")
	write(t, home, "wasm/mark", mark[:3])
	write(t, home, statePath, signed)
	return home
}

// publish serves a tar archive of a home, without its last bytes, and counts the downloads.
func publish(t *testing.T, home string, cut int) (url string, downloads *atomic.Int64) {
	t.Helper()
	write(t, home, statePath, `{"height":"0","round":0,"step":0}`)
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	require.NoError(t, w.AddFS(os.DirFS(home)))
	require.NoError(t, w.Close())
	downloads = &atomic.Int64{}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		downloads.Add(1)
		_, _ = w.Write(b.Bytes()[:b.Len()-cut])
	}))
	t.Cleanup(s.Close)
	return s.URL, downloads
}

func TestARequestIsCarriedOutOnce(t *testing.T) {
	t.Parallel()
	home := fakeHome(t, "a-1", 60, "old")
	write(t, home, "config/config.toml", `priv_validator_key_file = "data/keys/key"`)
	write(t, home, "data/keys/key", "key")
	url, downloads := publish(t, fakeHome(t, "a-1", 90, "new"), 0)
	r := nodeapi.ResyncRequest{ID: "first", SnapshotURL: url, ChainID: "a-1", KeepOldData: true, MinSigningHeight: 65}
	require.NoError(t, Restore(t.Context(), home, r, quiet))
	require.Subset(t, files(t, home), map[string]string{
		statePath: signed, "data/keys/key": "key", "data/application.db/mark": "new", "wasm/mark": "new",
		"old-data/first/data/application.db/mark": "old", "old-data/first/wasm/mark": "old",
	})
	head, err := ReadHead(home)
	require.NoError(t, err)
	require.Equal(t, "a-1", head.ChainID)
	require.EqualValues(t, 90, head.Height)

	second := nodeapi.ResyncRequest{ID: "second", SnapshotURL: url, ChainID: "a-1", MinSigningHeight: 95}
	require.NoError(t, Restore(t.Context(), home, second, quiet))
	require.DirExists(t, home+"/old-data/second", "no block has proven the new data")
	discard := second
	discard.FinalAction = nodeapi.DeletePreviousData
	require.NoError(t, Restore(t.Context(), home, discard, quiet))
	require.NoDirExists(t, home+"/old-data")
	require.JSONEq(t, `{"height":"95","round":0,"step":3}`, files(t, home)[statePath])

	write(t, home, "data/application.db/mark", "newer")
	before := files(t, home)
	for _, repeated := range []nodeapi.ResyncRequest{second, r} {
		require.NoError(t, Restore(t.Context(), home, repeated, quiet))
	}
	require.Equal(t, before, files(t, home))
	require.EqualValues(t, 2, downloads.Load())
}

func TestARefusedRequestChangesNothing(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(r *nodeapi.ResyncRequest, home string){
		`belongs to chain "b-1", not to "a-1"`: func(r *nodeapi.ResyncRequest, _ string) {
			r.SnapshotURL, _ = publish(t, fakeHome(t, "b-1", 90, "new"), 0)
		},
		"is truncated": func(r *nodeapi.ResyncRequest, _ string) {
			r.SnapshotURL, _ = publish(t, fakeHome(t, "a-1", 90, "new"), 1024)
		},
		"before the chain's upgrade at height 100": func(r *nodeapi.ResyncRequest, _ string) { r.UpgradeHeight = 100 },
		"has SHA-256": func(r *nodeapi.ResyncRequest, _ string) { r.SHA256 = strings.Repeat("0", 64) },
		"the snapshot is damaged": func(r *nodeapi.ResyncRequest, _ string) {
			other := fakeHome(t, "a-1", 90, "new")
			write(t, other, "data/state.db/CURRENT", "garbage")
			r.SnapshotURL, _ = publish(t, other, 0)
		},
		"state.db has the database backend pebbledb, but the node uses goleveldb": func(r *nodeapi.ResyncRequest, _ string) {
			other := fakeHome(t, "a-1", 90, "new")
			write(t, other, "data/state.db/OPTIONS-000003", "")
			r.SnapshotURL, _ = publish(t, other, 0)
		},
		"application.db has the database backend goleveldb, but the node uses rocksdb": func(r *nodeapi.ResyncRequest, home string) {
			write(t, home, "config/app.toml", `app-db-backend = "rocksdb"`)
			other := fakeHome(t, "a-1", 90, "new")
			write(t, other, "data/application.db/CURRENT", "")
			r.SnapshotURL, _ = publish(t, other, 0)
		},
		"the request has no minimum signing height": func(r *nodeapi.ResyncRequest, home string) {
			r.MinSigningHeight = 0
			write(t, home, statePath, `{"hei`)
		},
	} {
		home, r := fakeHome(t, "a-1", 60, "old"), nodeapi.ResyncRequest{ID: "x", ChainID: "a-1", MinSigningHeight: 99}
		r.SnapshotURL, _ = publish(t, fakeHome(t, "a-1", 90, "new"), 0)
		change(&r, home)
		before := files(t, home)
		for range 2 {
			err := Restore(t.Context(), home, r, quiet)
			require.ErrorContains(t, err, want)
			require.Equal(t, fault.Refused, fault.CodeOf(err))
			require.Equal(t, before, files(t, home), want)
		}
	}
}

func TestAnArchiveThatFitsOnlyInPlaceOfTheOldData(t *testing.T) {
	t.Parallel()
	const capacity = reservedBytes + 3<<19
	consent := nodeapi.ResyncRequest{DeleteFirst: true}
	old, fresh := strings.Repeat("old ", 1<<18), strings.Repeat("new ", 1<<18)
	for name, scene := range map[string]struct {
		chainID, content string
		request          nodeapi.ResyncRequest
		downloads        int64
		want             string
	}{
		"it is verified first":   {"a-1", fresh, consent, 2, ""},
		"another chain":          {"b-1", fresh, consent, 1, "belongs to chain"},
		"larger than the volume": {"a-1", fresh + fresh, consent, 1, "does not fit on the volume"},
		"the old data must stay": {"a-1", fresh, nodeapi.ResyncRequest{KeepOldData: true, DeleteFirst: true}, 1, "omit --keep-old"},
		"without consent":        {"a-1", fresh, nodeapi.ResyncRequest{}, 1, "is free beside the previous data of 1.0 MiB; enlarge the volume, or add --delete-first"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			home := fakeHome(t, "a-1", 60, old)
			var log strings.Builder
			v, err := Open(home, slog.New(slog.NewJSONHandler(&log, nil)))
			require.NoError(t, err)
			v.freeBytes = func(string) (int64, error) { // a model of a small volume
				return capacity - int64(len(files(t, home)["data/application.db/mark"])), nil
			}
			url, downloads := publish(t, fakeHome(t, scene.chainID, 90, scene.content), 0)
			scene.request.ID, scene.request.SnapshotURL = "x", url
			err = v.ReplaceFromArchive(t.Context(), scene.request, ExpectedChain{ID: "a-1"})
			before, after, deleted := strings.Cut(log.String(), "deleting the data")
			require.NotContains(t, before, "dataLost")
			require.Equal(t, strings.Count(after, nodeapi.ResyncStatusMessage), strings.Count(after, `"dataLost":true`), "every report after the deletion states it")
			require.Equal(t, scene.want == "", deleted && strings.Contains(after, string(nodeapi.Downloading)))
			want := "new "
			if scene.want == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, scene.want)
				want = "old "
			}
			require.Equal(t, scene.downloads, downloads.Load())
			require.Equal(t, want, files(t, home)["data/application.db/mark"][:4])
			require.JSONEq(t, signed, files(t, home)[statePath])
			require.NoDirExists(t, v.path(stagingDir))
		})
	}
}

func TestAnInterruptedReplacementIsFinished(t *testing.T) {
	t.Parallel()
	for stage, left := range map[stage]map[string]string{
		stageClearing:   {"data/b.db/1": "old", "old-data/x/data/a.db/1": "old", "snapshot.part/data/a.db/1": "new", "snapshot.part/data/b.db/1": "new"},
		stageInstalling: {"data/a.db/1": "new", "old-data/x/data/a.db/1": "old", "old-data/x/data/b.db/1": "old", "snapshot.part/data/b.db/1": "new"},
	} {
		home := t.TempDir()
		left[statePath], left[journalFile] = signed, `{"current":{"id":"x","keepAs":"x","staged":true,"stage":"`+string(stage)+`"}}`
		for name, content := range left {
			write(t, home, name, content)
		}
		v, err := Open(home, quiet)
		require.NoError(t, err)
		require.Equal(t, map[string]string{
			statePath: signed, "data/a.db/1": "new", "data/b.db/1": "new", "old-data/x/data/a.db/1": "old", "old-data/x/data/b.db/1": "old",
		}, files(t, home), stage)
		require.True(t, v.HasUnverifiedData())
	}
}

func TestAnInterruptedStateSyncStartsCleanly(t *testing.T) {
	t.Parallel()
	home := fakeHome(t, "a-1", 60, "old")
	var v *Volume
	for attempt := range 3 {
		var err error
		v, err = Open(home, quiet)
		require.NoError(t, err)
		require.Equal(t, attempt > 0, v.IsEmpty())
		_, err = v.BeginStateSync(nodeapi.ResyncRequest{ID: "x"}, "")
		require.NoError(t, err)
		require.NoDirExists(t, home+"/data/application.db")
		write(t, home, "data/application.db/mark", "partial")
	}
	require.NoError(t, v.MarkSynced())

	v, err := Open(home, quiet)
	require.NoError(t, err)
	require.True(t, v.HasUnverifiedData())
	require.Subset(t, files(t, home), map[string]string{statePath: signed, "data/application.db/mark": "partial", "old-data/x/data/application.db/mark": "old"})
}
