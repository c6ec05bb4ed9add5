package resync

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

const signedLater = `{"height":"95","round":0,"step":3}`

func open(t *testing.T, home string) *Volume {
	t.Helper()
	v, err := Open(home, quiet)
	require.NoError(t, err)
	return v
}

func TestTheReturnRestoresEverythingButTheSigningState(t *testing.T) {
	t.Parallel()
	source := fakeHome(t, "a-1", 90, "new")
	write(t, source, "files/script", "new")
	write(t, source, "oracle/script", "new")
	write(t, source, "scripts/start", "new")
	url, _ := publish(t, source, 0)
	r := nodeapi.ResyncRequest{ID: "x", SnapshotURL: url, ChainID: "a-1"}
	archive := func(home string) *Volume {
		v := open(t, home)
		require.NoError(t, v.ReplaceFromArchive(t.Context(), r, ExpectedChain{ID: "a-1"}))
		require.Subset(t, files(t, home), map[string]string{"wasm/mark": "new", "files/script": "new", "oracle/script": "new", "scripts/start": "the user's"})
		return v
	}
	stateSync := func(home string) *Volume {
		v := open(t, home)
		_, err := v.BeginStateSync(nodeapi.ResyncRequest{ID: "x"}, "")
		require.NoError(t, err)
		write(t, home, "data/application.db/mark", "partial")
		return v
	}
	for name, scene := range map[string]func(home string, sign func()) error{
		"an archive fails": func(home string, sign func()) error {
			v := archive(home)
			sign()
			return v.FailRequest("x", errors.New("crash"))
		},
		"a state sync fails": func(home string, sign func()) error {
			v := stateSync(home)
			sign()
			return v.FailRequest("x", errors.New("no offer"))
		},
		"it is withdrawn": func(home string, sign func()) error {
			stateSync(home)
			sign()
			return open(t, home).CancelOtherRequests("")
		},
		"another request": func(home string, sign func()) error {
			archive(home)
			sign()
			return open(t, home).CancelOtherRequests("y")
		},
		"the return is killed": func(home string, sign func()) error {
			v := archive(home)
			sign()
			return v.advanceStage(stageDiscarding)
		},
		"a second Job": func(home string, sign func()) error {
			require.NoError(t, Restore(t.Context(), home, r, quiet))
			sign()
			revert := r
			revert.FinalAction = nodeapi.RestorePreviousData
			require.Equal(t, fault.Refused, fault.CodeOf(Restore(t.Context(), home, revert, quiet)))
			return nil
		},
	} {
		home := fakeHome(t, "a-1", 60, "old")
		write(t, home, "scripts/start", "the user's")
		write(t, home, "old-data/earlier/data/a.db/1", "kept")
		want := files(t, home)
		want[statePath] = signedLater
		require.NoError(t, scene(home, func() { write(t, home, statePath, signedLater) }), name)
		v := open(t, home)
		require.NoError(t, v.DeletePreviousData(), name)
		require.Equal(t, want, files(t, home), name)
		end, _ := v.Result("x")
		require.Equal(t, nodeapi.ResyncFailed, end.Phase, name)
		require.False(t, end.DataLost, name)
	}
}

func TestAFullVolumeLosesItsDataOnlyWithConsent(t *testing.T) {
	t.Parallel()
	for _, consent := range []bool{false, true} {
		home := fakeHome(t, "a-1", 60, "old")
		v := open(t, home)
		_, err := v.BeginStateSync(nodeapi.ResyncRequest{ID: "x", DeleteFirst: consent}, "")
		require.NoError(t, err)
		deleted, err := v.DeletePreviousDataIfFull(syscall.ENOSPC)
		require.NoError(t, err)
		require.Equal(t, consent, deleted)
		require.NoError(t, v.FailRequest("x", syscall.ENOSPC))
		end, _ := open(t, home).Result("x")
		require.Equal(t, consent, end.DataLost)
		require.Equal(t, !consent, files(t, home)["data/application.db/mark"] == "old")
		require.Equal(t, !consent, strings.Contains(end.Detail, "--delete-first"))
	}
}

func TestAnArchiveThatNoPeerCanContinue(t *testing.T) {
	t.Parallel()
	fakePrunedNode := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request bytes.Buffer
		_, _ = request.ReadFrom(r.Body)
		if !strings.Contains(r.URL.Path+request.String(), "status") {
			fmt.Fprint(w, `{"jsonrpc":"2.0","id":1,"error":{"code":-32603,"message":"Internal error","data":"height 90 is not available, lowest height is 101"}}`)
			return
		}
		fmt.Fprint(w, `{"jsonrpc":"2.0","id":1,"result":{"node_info":{"id":"ab","network":"a-1"},"sync_info":{"latest_app_hash":"","latest_block_height":"150","latest_block_time":"2025-01-01T00:00:00Z",`+
			`"earliest_block_height":"101","catching_up":false},"validator_info":{"address":"`+strings.Repeat("A", 40)+`","voting_power":"1"}}}`)
	}))
	t.Cleanup(fakePrunedNode.Close)
	of := ExpectedChain{ID: "a-1", RPCNodes: []chain.Endpoint{chain.Endpoint(fakePrunedNode.URL)}}
	require.NoError(t, of.compareWithNodes(t.Context(), Head{Height: 90}, quiet), "other peers of a live network may have the blocks")
	of.RPCNodesAreOnlyPeers = true
	require.ErrorContains(t, of.compareWithNodes(t.Context(), Head{Height: 90}, quiet), "no peer has the blocks below height 101")
	require.NoError(t, of.compareWithNodes(t.Context(), Head{Height: 100}, quiet))
}

// changing is a writer that calls change before each write.
type changing struct {
	bytes.Buffer
	change func()
}

func (w *changing) Write(p []byte) (int, error) {
	w.change()
	return w.Buffer.Write(p)
}

func TestAnExportHasNoKeysAndNoMixOfVersions(t *testing.T) {
	t.Parallel()
	for changed, want := range map[string]string{"data/cs.wal/wal": "", "data/application.db/new": "is truncated"} {
		source := fakeHome(t, "a-1", 90, "new")
		for _, name := range []string{"data/keyring-test/a", "data/mnemonic", "data/x/priv_validator_key.json", "config/node_key.json"} {
			write(t, source, name, "a secret")
		}
		w := &changing{change: func() { write(t, source, changed, "x") }}
		require.Equal(t, want == "", Export(w, source) == nil)
		require.NotContains(t, w.String(), "a secret")
		require.NotContains(t, w.String(), signed)
		s := httptest.NewServer(http.HandlerFunc(func(answer http.ResponseWriter, _ *http.Request) { _, _ = answer.Write(w.Bytes()) }))
		t.Cleanup(s.Close)
		home := fakeHome(t, "a-1", 60, "old")
		if err := Restore(t.Context(), home, nodeapi.ResyncRequest{ID: "x", SnapshotURL: s.URL, ChainID: "a-1"}, quiet); want != "" {
			require.ErrorContains(t, err, want)
		} else {
			require.NoError(t, err)
			require.Subset(t, files(t, home), map[string]string{"data/application.db/mark": "new", "wasm/mark": "new", statePath: signed})
		}
	}
}

func TestAnOptionalStateSyncKeepsThePreviousDataUntilTheNewDataWorks(t *testing.T) {
	t.Parallel()
	const mark, kept = "data/application.db/mark", "old-data/earlier/data/a.db/1"
	for name, c := range map[string]struct {
		synced  bool
		request string // in the ConfigMap at the next start
		want    string
	}{
		"it is interrupted":       {want: "old"},
		"it completes":            {synced: true, want: "new"},
		"a request supersedes it": {synced: true, request: "x", want: "old"},
	} {
		home := fakeHome(t, "a-1", 60, "old")
		write(t, home, kept, "kept")
		before := files(t, home)
		v := open(t, home)
		_, err := v.BeginOptionalStateSync(60)
		require.NoError(t, err, name)
		write(t, home, mark, "new")
		if c.synced {
			require.NoError(t, v.MarkSynced(), name)
		}

		v = open(t, home)
		require.NoError(t, v.CancelOtherRequests(c.request), name)
		require.NoError(t, v.AcceptNewData(), name)
		require.NoError(t, v.DeletePreviousData(), name)
		after := files(t, home)
		require.Equal(t, c.want, after[mark], name)
		require.Equal(t, "kept", after[kept], name)
		require.Equal(t, before[statePath], after[statePath], name)
		require.NoDirExists(t, home+"/old-data/outdated-60", name)
		if c.want == "old" {
			require.Equal(t, before, after, name)
		}
	}
}

func TestAnEmptyVolumeIsEmptyAgainIfItsOptionalStateSyncDoesNotWork(t *testing.T) {
	t.Parallel()
	home := t.TempDir()
	v := open(t, home)
	_, err := v.BeginOptionalStateSync(0)
	require.NoError(t, err)
	write(t, home, "data/application.db/mark", "incomplete")
	write(t, home, statePath, signedLater)
	require.NoError(t, v.MarkSynced())

	require.NoError(t, v.FailRequest("", errors.New("wrong app hash")))
	require.True(t, open(t, home).IsEmpty())
	require.Equal(t, map[string]string{statePath: signedLater}, files(t, home))
}

func TestAnOptionalStateSyncNeedsRoomForBothCopies(t *testing.T) {
	t.Parallel()
	home := fakeHome(t, "a-1", 60, "old")
	before := files(t, home)
	v := open(t, home)
	v.freeBytes = func(string) (int64, error) { return reservedBytes, nil }
	_, err := v.BeginOptionalStateSync(60)
	require.ErrorContains(t, err, "is free beside the previous data")
	require.Equal(t, before, files(t, home))
}
