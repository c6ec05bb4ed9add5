package kube

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"k8s.io/client-go/rest"
)

// An unreachable cluster drops packets, so each request would take RequestTimeout. After one such timeout, further
// requests fail immediately until a probe gets a response. Callers treat that error like a timeout, so it never permits
// an action.

// probeWait is how long after the start of a probe requests wait for its result.
const probeWait = 500 * time.Millisecond

var errOutage = errors.New("the API server has stopped responding")

// outages maps each API server's host to its *outage. It is global because each step of a process creates its own
// clients.
var outages sync.Map

// FailFast makes the clients of a member cluster stop waiting for an API server that does not respond.
func FailFast(c *rest.Config) {
	shared, _ := outages.LoadOrStore(c.Host, &outage{})
	o, _ := shared.(*outage)
	c.Wrap(func(next http.RoundTripper) http.RoundTripper { return failFast{next, o} })
}

type outage struct {
	mu        sync.Mutex
	down      bool
	responded time.Time
	probing   <-chan struct{} // nil without a probe; closed when it has ended or is probeWait old
}

type failFast struct {
	next http.RoundTripper
	*outage
}

// WrappedRoundTripper lets client-go find the transport.
func (f failFast) WrappedRoundTripper() http.RoundTripper { return f.next }

// RoundTrip implements http.RoundTripper.
func (f failFast) RoundTrip(r *http.Request) (*http.Response, error) {
	if probing := f.probe(r); probing != nil {
		select {
		case <-probing:
		case <-r.Context().Done():
		}
		if f.isDown() {
			return nil, errOutage
		}
	}
	return f.send(r)
}

func (o *outage) isDown() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.down
}

func (f failFast) send(r *http.Request) (*http.Response, error) {
	start := time.Now()
	response, err := f.next.RoundTrip(r)
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case err == nil:
		f.down, f.responded = false, time.Now()
	case reachesPod(r): // the pod or its kubelet may hang
	case time.Since(start) > RequestTimeout*4/5 && !f.responded.After(start):
		f.down = true
	}
	return response, err
}

// reachesPod reports whether the API server only forwards a request, so that a failure may be the pod's.
func reachesPod(r *http.Request) bool {
	return strings.Contains(r.URL.Path, "/proxy") || strings.HasSuffix(r.URL.Path, "/log") || strings.HasSuffix(r.URL.Path, "/portforward")
}

// probe returns nil unless the server is down. Then it starts a probe, if none is in flight.
func (f failFast) probe(r *http.Request) <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.down {
		return nil
	}
	if f.probing != nil {
		return f.probing
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), RequestTimeout)
	waiting, stop := context.WithTimeout(ctx, probeWait)
	request := &http.Request{
		Method: http.MethodGet, URL: &url.URL{Scheme: r.URL.Scheme, Host: r.URL.Host, Path: "/version"}, Header: r.Header.Clone(),
	}
	f.probing = waiting.Done()
	go func() {
		defer cancel()
		defer stop()
		if response, err := f.send(request.WithContext(ctx)); err == nil { // any status is a response
			_ = response.Body.Close()
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		f.probing = nil
	}()
	return f.probing
}
