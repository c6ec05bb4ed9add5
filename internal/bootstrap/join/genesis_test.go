package join

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestGenesis(t *testing.T) {
	t.Parallel()
	const plain = `{"chain_id": "test-1", "app_state": {}}`
	for name, scene := range map[string]struct {
		body   string
		status int
		code   fault.Code
		want   string
	}{
		"the file": {body: plain},
		"packed":   {"\x1f\x8b\x08\x00rest", 0, fault.Config, "it is packed by gzip; give the address of the unpacked file"},
		"a web page": {
			"\n<!DOCTYPE html><html>", 0, fault.Config, "isn't the genesis of test-1: it is a web page; give the address of the file itself; on GitHub that is behind the button Raw",
		},
		"a node's answer":       {`{"jsonrpc":"2.0","id":-1,"result":{"genesis":` + plain + `}}`, 0, fault.Config, "it is the answer of a node's RPC, which has the genesis inside; "},
		"another chain's":       {strings.Replace(plain, "test-1", "test-2", 1), 0, fault.Config, "it is that of test-2; check the address and the chain id"},
		"some other file":       {`{"name": "x"}`, 0, fault.Config, "it has no chain_id"},
		"no JSON":               {"version https://git-lfs.github.com/spec/v1", 0, fault.Config, "it isn't JSON"},
		"nothing":               {"", 0, fault.Config, "it isn't JSON"},
		"a byte order mark":     {"\ufeff" + plain, 0, fault.Config, "it is saved with a byte order mark, which nodes don't read"},
		"UTF-16":                {"\xff\xfe{\x00", 0, fault.Config, "it is saved as UTF-16, which nodes don't read"},
		"too large":             {plain + strings.Repeat(" ", 1<<20), 0, fault.Config, "is larger than 1 MiB, which no genesis is; check the address"},
		"no such file":          {plain, http.StatusNotFound, fault.Config, "HTTP status 404 Not Found; check the address"},
		"a server that is busy": {plain, http.StatusServiceUnavailable, fault.Transient, "HTTP status 503 Service Unavailable"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if scene.status != 0 {
					w.WriteHeader(scene.status)
				}
				_, _ = w.Write([]byte(scene.body))
			}))
			t.Cleanup(s.Close)
			text, err := load(t.Context(), s.URL+"/genesis.json?token=hidden", "test-1", 1<<20)
			require.Equal(t, scene.code, fault.CodeOf(err))
			if scene.want == "" {
				require.NoError(t, err)
				require.Equal(t, Digest([]byte(plain)), Digest(text))
				return
			}
			require.ErrorContains(t, err, scene.want)
			require.NotContains(t, err.Error(), "hidden")
		})
	}
	for address, want := range map[string]string{"http://a b": "isn't an http URL", "": "isn't an http URL", "genesis.json": "isn't an http URL", "file:///genesis.json": "isn't an http URL", "http://127.0.0.1:1/x": "connection refused"} {
		_, err := Genesis(t.Context(), address, "test-1")
		require.ErrorContains(t, err, want)
	}
}

func TestTheDigestOfAGenesis(t *testing.T) {
	t.Parallel()
	require.NoError(t, Same([]byte("abc"), Digest([]byte("abc"))))
	err := Same([]byte("abd"), Digest([]byte("abc")))
	require.ErrorContains(t, err, "not ba7816bf8f01...: it was changed since this network's file was written")
	require.Equal(t, fault.Config, fault.CodeOf(err))
}
