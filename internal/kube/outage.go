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

// This file keeps an unreachable API server from slowing down every request. Such a server drops packets, so each
// request would take RequestTimeout. After the first timeout, further requests fail immediately, until a background
// probe of /version gets a response. Callers treat the immediate error like a timeout: the state of that cluster is
// unknown to them.

// probeWait is how long requests wait for the result of a probe, counted from the probe's start.
const probeWait = 500 * time.Millisecond

var errOutage = errors.New("the API server has stopped responding")

// outages maps each API server's host to its *outage. It is global, because a process creates several sets of clients.
var outages sync.Map

// EnableFailFast makes clients that are created from config fail immediately while their API server is known to be
// down. It is used for each cluster of a validator network that spans several clusters.
func EnableFailFast(config *rest.Config) {
	shared, _ := outages.LoadOrStore(config.Host, &outage{})
	o, _ := shared.(*outage)
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return failFastTransport{next, o} })
}

// outage is what is known about the reachability of one API server.
type outage struct {
	mu             sync.Mutex
	down           bool
	lastResponseAt time.Time
	probeDone      <-chan struct{} // closed when the current probe ends or has run for probeWait; nil if no probe is running
}

// failFastTransport fails requests immediately while its API server is down.
type failFastTransport struct {
	next http.RoundTripper
	*outage
}

// WrappedRoundTripper lets client-go reach the underlying transport.
func (f failFastTransport) WrappedRoundTripper() http.RoundTripper { return f.next }

// RoundTrip implements http.RoundTripper.
func (f failFastTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	if probeDone := f.probeIfDown(request); probeDone != nil {
		select {
		case <-probeDone:
		case <-request.Context().Done():
		}
		if f.isDown() {
			return nil, errOutage
		}
	}
	return f.send(request)
}

func (o *outage) isDown() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.down
}

// send sends a request, and updates the outage state from the result.
func (f failFastTransport) send(request *http.Request) (*http.Response, error) {
	start := time.Now()
	response, err := f.next.RoundTrip(request)
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case err == nil:
		f.down, f.lastResponseAt = false, time.Now()
	case isForwardedToPod(request): // a timeout may be the fault of the pod or its kubelet
	case time.Since(start) > RequestTimeout*4/5 && !f.lastResponseAt.After(start):
		// The request failed close to its deadline, which counts as a timeout. No other request got a response while it
		// was waiting, so the whole server seems to be down.
		f.down = true
	}
	return response, err
}

// isForwardedToPod reports whether the API server only forwards a request, so that a failure may be the pod's.
func isForwardedToPod(request *http.Request) bool {
	return strings.Contains(request.URL.Path, "/proxy") || strings.HasSuffix(request.URL.Path, "/log") ||
		strings.HasSuffix(request.URL.Path, "/portforward")
}

// probeIfDown returns nil while the server is up. Otherwise it starts a probe, unless a probe is already in flight, and
// returns probeDone.
func (f failFastTransport) probeIfDown(r *http.Request) <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.down {
		return nil
	}
	if f.probeDone != nil {
		return f.probeDone
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), RequestTimeout)
	waiting, stop := context.WithTimeout(ctx, probeWait)
	request := &http.Request{
		Method: http.MethodGet, URL: &url.URL{Scheme: r.URL.Scheme, Host: r.URL.Host, Path: "/version"}, Header: r.Header.Clone(),
	}
	f.probeDone = waiting.Done()
	go func() {
		defer cancel()
		defer stop()
		if response, err := f.send(request.WithContext(ctx)); err == nil { // any status is a response
			_ = response.Body.Close()
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		f.probeDone = nil
	}()
	return f.probeDone
}
