package board

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io/fs"
	"net"
	"net/http"
	"path"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/version"
)

//go:embed page
var embeddedPage embed.FS

// pageFiles has the content of the page's files, by URL path.
var pageFiles, pageVersion = loadPage()

// loadPage reads the embedded files. The version includes their hash, so that an open page reloads itself after the
// server was updated.
func loadPage() (map[string][]byte, string) {
	contents, sum := map[string][]byte{}, sha256.New()
	entries, err := fs.ReadDir(embeddedPage, "page")
	if err != nil {
		panic(err) // the binary was built without the page
	}
	for _, entry := range entries {
		content, err := embeddedPage.ReadFile("page/" + entry.Name())
		if err != nil {
			panic(err)
		}
		contents["/"+entry.Name()] = content
		sum.Write(content)
	}
	contents["/"] = contents["/index.html"]
	delete(contents, "/index.html")
	return contents, version.Version + "-" + hex.EncodeToString(sum.Sum(nil))[:8]
}

// contentSecurityPolicy allows only resources from the page's own origin, and forbids framing.
const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// ServeInBackground serves the board of a session's network in the background, until ctx ends.
func ServeInBackground(ctx context.Context, session *step.Session, address string) error {
	vnet, err := session.Store.Get(ctx)
	if err != nil {
		return err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return fault.New(fault.Config, "listen on ROLLCALL_BOARD: %w", err)
	}
	go func() {
		if err := New(InClusterSource(session), vnet, Options{}).Serve(ctx, listener); err != nil {
			session.Log.Error("board server failed", "error", err)
		}
	}()
	return nil
}

// Serve serves the board on a listener until ctx ends.
func (b *Board) Serve(ctx context.Context, listener net.Listener) error {
	tcpAddress, _ := listener.Addr().(*net.TCPAddr)
	server := &http.Server{
		Handler:           b.Handler(tcpAddress != nil && tcpAddress.IP.IsLoopback()),
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       10 * time.Second,
		WriteTimeout:      10 * time.Second,
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	go b.Run(ctx)
	context.AfterFunc(ctx, func() { _ = server.Close() }) // an interrupted browser repeats its request
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return fault.New(fault.Unexpected, "serve the board: %w", err)
	}
	return nil
}

// Handler serves the page and its data. Set localOnly if the listener has a loopback address. The handler then accepts
// only localhost in the Host header, which prevents DNS rebinding attacks.
func (b *Board) Handler(localOnly bool) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		header := w.Header()
		header.Set("Content-Security-Policy", contentSecurityPolicy)
		header.Set("X-Content-Type-Options", "nosniff")
		header.Set("Referrer-Policy", "no-referrer")
		switch {
		case localOnly && !isLocalhost(r.Host):
			http.Error(w, "the board accepts only requests for localhost", http.StatusForbidden)
			return
		case r.Method != http.MethodGet && r.Method != http.MethodHead:
			header.Set("Allow", "GET, HEAD")
			http.Error(w, "the board is read-only", http.StatusMethodNotAllowed)
			return
		}
		body, ok := pageFiles[r.URL.Path]
		if r.URL.Path == "/data.json" {
			b.viewers.recordRequest()
			var err error
			body, err = json.Marshal(Render(b.snapshot()))
			if err != nil {
				http.Error(w, "failed to encode the board data", http.StatusInternalServerError)
				return
			}
			ok = true
		}
		if !ok {
			http.NotFound(w, r)
			return
		}
		writeResponse(w, r, body)
	})
}

// writeResponse writes a response body, or 304 Not Modified if the browser has cached it.
func writeResponse(w http.ResponseWriter, r *http.Request, body []byte) {
	header, sum := w.Header(), sha256.Sum256(body)
	header.Set("Cache-Control", "no-cache") // the browser revalidates with the ETag on each request
	header.Set("Vary", "Accept-Encoding")
	header.Set("ETag", `W/"`+hex.EncodeToString(sum[:8])+`"`)
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		var compressed bytes.Buffer
		compressor := gzip.NewWriter(&compressed)
		_, _ = compressor.Write(body) // a write to a buffer cannot fail
		_ = compressor.Close()
		header.Set("Content-Encoding", "gzip")
		body = compressed.Bytes()
	}
	name := path.Base(r.URL.Path)
	if name == "/" {
		name = "index.html"
	}
	http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(body))
}

func isLocalhost(host string) bool {
	name, _, err := net.SplitHostPort(host)
	if err != nil {
		name = strings.Trim(host, "[]")
	}
	return name == "localhost" || name == "127.0.0.1" || name == "::1"
}
