package comet

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// aLargeBlock is a fake node with a block of transactions of 1 MiB and a result for each; the
// last one is tx.
func aLargeBlock(t *testing.T, others int, tx []byte) chain.Endpoint {
	t.Helper()
	filler := base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{7}, 1<<20))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request struct{ Method string }
		_ = json.NewDecoder(r.Body).Decode(&request)
		if request.Method == "block" {
			_, _ = io.WriteString(w, `{"jsonrpc":"2.0","id":1,"result":{"block_id":{},"block":{"header":{"height":"9"},"data":{"txs":[`)
			for range others {
				_, _ = io.WriteString(w, `"`+filler+`",`)
			}
			_, _ = io.WriteString(w, `"`+base64.StdEncoding.EncodeToString(tx)+`"]},"last_commit":{}}}}`)
			return
		}
		_, _ = io.WriteString(w, `{"jsonrpc":"2.0","id":1,"result":{"height":"9","txs_results":[`)
		for range others {
			_, _ = io.WriteString(w, `{"code":0,"gas_wanted":"1","gas_used":"1","events":[{"type":"`+filler+`"}]},`)
		}
		_, _ = io.WriteString(w, `{"code":5,"codespace":"sdk","log":"insufficient funds","gas_wanted":"7","gas_used":"6"}]}}`)
	}))
	t.Cleanup(server.Close)
	return chain.Endpoint(server.URL)
}

// Not parallel: it measures memory.
func TestLargeBlocksAreSearchedInLittleMemory(t *testing.T) {
	tx := []byte("ours")
	const others = 32 // more than an answer may hold that is kept whole
	e := aLargeBlock(t, others, tx)
	var peak atomic.Uint64
	c := New()
	c.http.Transport = watched{c.http.Transport, &peak}

	i, err := c.TxIndexInBlock(t.Context(), e, 9, TxHash(tx))
	require.NoError(t, err)
	require.Equal(t, others, i)
	r, err := c.TxResultInBlock(t.Context(), e, 9, i)
	require.NoError(t, err)
	require.Equal(t, TxResult{Height: 9, Code: 5, Codespace: "sdk", Log: "insufficient funds", GasWanted: 7, GasUsed: 6}, r)
	require.Less(t, peak.Load(), uint64(24<<20))

	e = aLargeBlock(t, 1, tx)
	i, err = c.TxIndexInBlock(t.Context(), e, 9, TxHash([]byte("another")))
	require.NoError(t, err)
	require.Equal(t, -1, i)
	_, err = c.TxIndexInBlock(t.Context(), e, 8, TxHash(tx))
	require.ErrorIs(t, err, ErrInvalidResponse)
	require.ErrorContains(t, err, "requested height 8, got 9")
}

// watched notes how much memory is in use while an answer is read.
type watched struct {
	http.RoundTripper
	peak *atomic.Uint64
}

func (w watched) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := w.RoundTripper.RoundTrip(r)
	if err == nil {
		resp.Body = &watchedBody{ReadCloser: resp.Body, peak: w.peak}
	}
	return resp, err
}

type watchedBody struct {
	io.ReadCloser
	peak *atomic.Uint64
	read int
}

func (b *watchedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.read += n
	if b.read > 10<<20 {
		b.read = 0
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		b.peak.Store(max(b.peak.Load(), m.HeapAlloc))
	}
	return n, err
}

func TestSearchesTellWhatIsNoBlock(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		status int
		body   string
		is     error
		code   fault.Code
	}{
		"pruned":                  {500, `{"jsonrpc":"2.0","id":1,"error":{"code":-32603,"message":"Internal error","data":"height 9 is not available, lowest height is 51"}}`, ErrPruned, fault.Chain},
		"no results kept":         {500, `{"jsonrpc":"2.0","id":1,"error":{"code":-32603,"message":"Internal error","data":"node is not persisting abci responses"}}`, ErrNoResults, fault.Chain},
		"a web page":              {200, "<html>", ErrInvalidResponse, fault.Chain},
		"nothing":                 {200, "", ErrInvalidResponse, fault.Chain},
		"half an answer":          {200, `{"jsonrpc":"2.0","id":1,"result":{"block":{"header":{"height":"9"},"data":{"txs":["YQ==",`, ErrInvalidResponse, fault.Chain},
		"no transaction":          {200, `{"jsonrpc":"2.0","id":1,"result":{"block":{"header":{"height":"9"},"data":{"txs":["%%"]}}}}`, ErrInvalidResponse, fault.Chain},
		"no result":               {200, `{"jsonrpc":"2.0","id":1}`, ErrInvalidResponse, fault.Chain},
		"endless nesting":         {200, `{"result":` + strings.Repeat("[", 100000), ErrInvalidResponse, fault.Chain},
		"a proxy without a node":  {502, "Bad Gateway", nil, fault.Transient},
		"a proxy that wants more": {403, "Forbidden", ErrInvalidResponse, fault.Chain},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fake := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(c.status)
				_, _ = io.WriteString(w, c.body)
			}))
			defer fake.Close()
			_, err := New().TxIndexInBlock(t.Context(), chain.Endpoint(fake.URL), 9, TxHash(nil))
			require.True(t, fault.HasCode(err, c.code), "%v", err)
			require.ErrorContains(t, err, fake.URL)
			if c.is != nil {
				require.ErrorIs(t, err, c.is)
			}
		})
	}
	_, err := New().TxIndexInBlock(t.Context(), "http://127.0.0.1:1", 9, TxHash(nil))
	require.True(t, fault.HasCode(err, fault.Transient), "%v", err)
}

func TestTheRecordedBlockIsSearched(t *testing.T) {
	t.Parallel()
	f := newFakeNode(t, map[string]string{"block": recorded(t, "block"), "block_results": recorded(t, "block_results")})
	i, err := New().TxIndexInBlock(t.Context(), f.Endpoint, 1, TxHash(nil))
	require.NoError(t, err)
	require.Equal(t, -1, i)
	_, err = New().TxResultInBlock(t.Context(), f.Endpoint, 1, 0)
	require.ErrorIs(t, err, ErrNoTx, "an empty block")
}
