package conformance

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// faultProxy is a reverse proxy between an adapter and a node. It records broadcasts and injects faults.
type faultProxy struct {
	adapter chain.Adapter // has the proxy as its only endpoint
	url     string

	mu              sync.Mutex
	broadcastBodies map[string]bool // bodies of broadcasts
	responsesToDrop int             // number of broadcasts whose response is still to be dropped
	fixedResponse   *string         // if set, the response to every request
	unresponsive    bool            // requests get no response
	isBroadcast     func([]byte) bool
}

func (s *suite) startProxy(t *testing.T) *faultProxy {
	t.Helper()
	target, err := url.Parse(string(s.Endpoints[0]))
	require.NoError(t, err)
	proxy := &faultProxy{broadcastBodies: map[string]bool{}, isBroadcast: s.IsBroadcast}
	upstream := httputil.NewSingleHostReverseProxy(target)
	// CometBFT closes an idle connection after 10 seconds. A request that reuses it at that moment would be a second, unplanned fault.
	upstream.Transport = &http.Transport{DisableKeepAlives: true}
	testEnded := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		proxy.mu.Lock()
		fixedResponse, hung, dropResponse := proxy.fixedResponse, proxy.unresponsive, false
		if fixedResponse == nil && !hung && proxy.isBroadcast(body) {
			proxy.broadcastBodies[string(body)] = true
			dropResponse = proxy.responsesToDrop > 0
			if dropResponse {
				proxy.responsesToDrop--
			}
		}
		proxy.mu.Unlock()
		switch {
		case hung:
			select {
			case <-r.Context().Done():
			case <-testEnded:
			}
		case fixedResponse != nil:
			_, _ = io.WriteString(w, *fixedResponse)
		case dropResponse:
			upstream.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler) // closes the connection without a response
		default:
			upstream.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(func() { close(testEnded); server.Close() })
	proxy.url = server.URL
	proxy.adapter, err = s.New(s.ChainID, []chain.Endpoint{chain.Endpoint(server.URL)})
	require.NoError(t, err)
	return proxy
}

func (p *faultProxy) host() string { return strings.TrimPrefix(p.url, "http://") }

func (p *faultProxy) dropResponses(n int) { p.withLock(func() { p.responsesToDrop = n }) }

func (p *faultProxy) respondWith(body string) { p.withLock(func() { p.fixedResponse = &body }) }

func (p *faultProxy) hang() { p.withLock(func() { p.unresponsive = true }) }

func (p *faultProxy) withLock(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
}

// broadcasts returns the distinct broadcast requests that the proxy has received.
func (p *faultProxy) broadcasts() (all []string) {
	p.withLock(func() {
		for body := range p.broadcastBodies {
			all = append(all, body)
		}
	})
	return all
}
