package locktest

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Fault is what happens to one request.
type Fault struct {
	// Status, if not zero, is returned as the HTTP status without contacting the server.
	Status int
	// RefuseConnection fails the request with a refused connection.
	RefuseConnection bool
	// Hang blocks the request until its context ends, and never sends it.
	Hang bool
	// RequestDelay is a wait before the request is sent. ResponseDelay is a wait after the server has executed it. A
	// request whose context ends during RequestDelay is not sent.
	RequestDelay, ResponseDelay time.Duration
	// DropResponse executes the request and drops the response.
	DropResponse bool
}

// Rule picks the fault of a request; nil means none.
type Rule func(*http.Request) *Fault

var (
	errResponseLost = errors.New("injected: connection lost before the response")
	errRefused      = errors.New("injected: connection refused")
)

// FaultyTransport is a fault-injecting transport between one client and one API server.
type FaultyTransport struct {
	next http.RoundTripper
	rule atomic.Pointer[Rule]

	mu       sync.Mutex
	requests []string
}

// SetRule replaces the rule; nil ends all faults.
func (n *FaultyTransport) SetRule(r Rule) {
	if r == nil {
		n.rule.Store(nil)
		return
	}
	n.rule.Store(&r)
}

// Requests returns the method and the last path segment of every request so far. A watch has the method WATCH.
func (n *FaultyTransport) Requests() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return append([]string(nil), n.requests...)
}

// WrappedRoundTripper returns the underlying transport, which client-go needs to cancel requests.
func (n *FaultyTransport) WrappedRoundTripper() http.RoundTripper { return n.next }

// RoundTrip implements http.RoundTripper.
func (n *FaultyTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	method := r.Method
	if IsWatch(r) {
		method = "WATCH"
	}
	n.mu.Lock()
	n.requests = append(n.requests, method+" "+r.URL.Path[strings.LastIndexByte(r.URL.Path, '/')+1:])
	n.mu.Unlock()
	var injected *Fault
	if rule := n.rule.Load(); rule != nil {
		injected = (*rule)(r)
	}
	if injected == nil {
		return n.next.RoundTrip(r)
	}
	return n.injectFault(r, injected)
}

func (n *FaultyTransport) injectFault(r *http.Request, injected *Fault) (*http.Response, error) {
	switch {
	case injected.RefuseConnection:
		return nil, errRefused
	case injected.Hang:
		<-r.Context().Done()
		return nil, r.Context().Err()
	case !sleep(r, injected.RequestDelay):
		return nil, r.Context().Err()
	case injected.Status != 0:
		return errorResponse(r, injected.Status), nil
	}
	if injected.DropResponse || injected.ResponseDelay > 0 {
		// The server must complete the request even if the client cancels it.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), detachedRequestTimeout)
		resp, err := n.next.RoundTrip(r.Clone(ctx))
		if err == nil && (injected.DropResponse || !sleep(r, injected.ResponseDelay)) {
			err = errResponseLost
			_ = resp.Body.Close()
		}
		if err != nil {
			cancel()
			return nil, err
		}
		resp.Body = cancelOnCloseBody{resp.Body, cancel}
		return resp, nil
	}
	return n.next.RoundTrip(r)
}

// detachedRequestTimeout limits a request that ignores its client's cancellation, so that the request cannot hang
// forever.
const detachedRequestTimeout = 20 * time.Second

// cancelOnCloseBody frees the context of its request when it is closed.
type cancelOnCloseBody struct {
	io.ReadCloser
	cancel func()
}

// Close closes the body, and cancels the request's context.
func (b cancelOnCloseBody) Close() error {
	defer b.cancel()
	return b.ReadCloser.Close()
}

// sleep waits for d. It returns false if the request's context ends first.
func sleep(r *http.Request, d time.Duration) bool {
	if d <= 0 {
		return true
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-r.Context().Done():
		return false
	case <-t.C:
		return true
	}
}

func errorResponse(r *http.Request, status int) *http.Response {
	header := http.Header{"Content-Type": {"text/plain"}}
	if status == http.StatusTooManyRequests {
		header.Set("Retry-After", "1")
	}
	return &http.Response{
		StatusCode: status, Status: http.StatusText(status), Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: header, Request: r, Body: io.NopCloser(strings.NewReader("injected: " + http.StatusText(status))),
	}
}

// IsWatch reports whether the request opens a watch.
func IsWatch(r *http.Request) bool { return r.URL.Query().Get("watch") != "" }

// IsWrite reports whether the request changes something.
func IsWrite(r *http.Request) bool { return r.Method != http.MethodGet }

// FailNext limits a fault to the next count requests that match.
func FailNext(count int, match func(*http.Request) bool, f Fault) Rule {
	var remaining atomic.Int64
	remaining.Store(int64(count))
	return func(r *http.Request) *Fault {
		if !match(r) || remaining.Add(-1) < 0 {
			return nil
		}
		return &f
	}
}

// FailAll applies the fault to every request that matches.
func FailAll(match func(*http.Request) bool, f Fault) Rule {
	return func(r *http.Request) *Fault {
		if match(r) {
			return &f
		}
		return nil
	}
}

// AnyRequest matches every request.
func AnyRequest(*http.Request) bool { return true }
