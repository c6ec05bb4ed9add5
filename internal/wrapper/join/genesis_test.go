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
		"the file":                 {body: plain},
		"gzip":                     {body: string(compress(t, "gzip", []byte(plain)))},
		"zstd":                     {body: string(compress(t, "zstd", []byte(plain)))},
		"lz4":                      {body: string(compress(t, "lz4", []byte(plain)))},
		"tar.gz":                   {body: string(compress(t, "gzip", pack(t, "._genesis.json", "x", "net/genesis.json", plain, "peers.json", "[]")))},
		"a pre-genesis follows it": {body: string(pack(t, "genesis.json", plain, "pre-genesis.json", `{"chain_id": "test-1"}`))},
		"two of them":              {string(pack(t, "a/genesis.json", plain, "b/genesis.json", plain)), 0, fault.Config, `such as "a/genesis.json" and "b/genesis.json"`},
		"a tar archive without it": {string(pack(t, "README", "x")), 0, fault.Config, "the archive contains no JSON file"},
		"damaged gzip":             {string(flip(compress(t, "gzip", []byte(plain)), -6)), 0, fault.Config, "gzip: invalid checksum"},
		"too large once unpacked":  {string(compress(t, "gzip", make([]byte, 2<<20))), 0, fault.Config, "is larger than 1 MiB"},
		"zip":                      {"PK\x03\x04rest", 0, fault.Config, "unsupported format zip"},
		"a web page": {
			"\n<!DOCTYPE html><html>", 0, fault.Config, "is not the genesis of test-1: the file is a web page; specify the URL of the raw file; on GitHub, use the Raw button",
		},
		"a node's answer":       {`{"jsonrpc":"2.0","id":-1,"result":{"genesis":` + plain + `}}`, 0, fault.Config, "the file is an RPC response that wraps the genesis; "},
		"another chain's":       {strings.Replace(plain, "test-1", "test-2", 1), 0, fault.Config, "the file has chain ID test-2; check the URL and the chain ID"},
		"some other file":       {`{"name": "x"}`, 0, fault.Config, "the file has no chain_id"},
		"no JSON":               {"version https://git-lfs.github.com/spec/v1", 0, fault.Config, "the file is not valid JSON"},
		"nothing":               {"", 0, fault.Config, "the file is not valid JSON"},
		"a byte order mark":     {"\ufeff" + plain, 0, fault.Config, "the file is saved with a byte order mark, which chain nodes cannot read"},
		"UTF-16":                {"\xff\xfe{\x00", 0, fault.Config, "the file is saved as UTF-16, which chain nodes cannot read"},
		"too large":             {plain + strings.Repeat(" ", 1<<20), 0, fault.Config, "is larger than 1 MiB, the limit for a genesis; check the URL"},
		"no such file":          {plain, http.StatusNotFound, fault.Config, "HTTP status 404 Not Found; check the URL"},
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
			text, err := downloadGenesis(t.Context(), s.URL+"/genesis.json?token=hidden", "test-1", 1<<20)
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
	const notHTTP = "is not an HTTP or HTTPS URL"
	for address, want := range map[string]string{"http://a b": notHTTP, "": notHTTP, "genesis.json": notHTTP, "file:///genesis.json": notHTTP, "http://127.0.0.1:1/x": "connection refused"} {
		_, err := DownloadGenesis(t.Context(), address, "test-1")
		require.ErrorContains(t, err, want)
	}
}

func TestTheDigestOfAGenesis(t *testing.T) {
	t.Parallel()
	require.NoError(t, CheckDigest([]byte("abc"), Digest([]byte("abc"))))
	err := CheckDigest([]byte("abd"), Digest([]byte("abc")))
	require.ErrorContains(t, err, "expected ba7816bf8f01...: the genesis has changed since this network's manifest was generated")
	require.Equal(t, fault.Config, fault.CodeOf(err))
}
