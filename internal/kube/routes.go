package kube

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// The firewalls of many managed clusters let the API server reach the kubelet, but not a node's RPC port. They
// drop the packets, so the pod proxy hangs. A request to a port without a known route is therefore also sent by port
// forwarding, after a head start for the proxy. The route that responds first is kept until it fails. A node may
// thus get a request twice, which is harmless for a query and for a signed transaction.
const (
	headStart = time.Second
	// shortHeadStart applies after port forwarding was faster for another pod of the cluster.
	shortHeadStart = 200 * time.Millisecond
)

// route sends a request to a pod.
type route func(context.Context) (*http.Response, error)

// routes remembers how the pods of a cluster are reached.
type routes struct {
	// known maps a targetPort to its port-forwarding http.RoundTripper, or to nil if the proxy works.
	known      sync.Map
	firewalled atomic.Bool
}

type targetPort struct {
	proxyTarget
	port string
}

func (rs *routes) remember(key targetPort, forwarder http.RoundTripper, forwarded bool) {
	rs.firewalled.Store(forwarded)
	if !forwarded {
		forwarder = nil
	}
	rs.known.Store(key, forwarder)
}

// attempt is a request that is in flight until done is closed.
type attempt struct {
	done     chan struct{}
	cancel   context.CancelFunc
	response *http.Response
	err      error
}

func try(ctx context.Context, send route) *attempt {
	a := &attempt{done: make(chan struct{})}
	ctx, a.cancel = context.WithCancel(ctx)
	go func() {
		defer close(a.done)
		if a.response, a.err = send(ctx); a.err != nil { //nolint:bodyclose // the caller or abandon closes it
			a.cancel()
			return
		}
		a.response.Body = cancelingBody{a.response.Body, a.cancel}
	}()
	return a
}

func (a *attempt) abandon() {
	a.cancel()
	<-a.done
	if a.err == nil {
		_ = a.response.Body.Close()
	}
}

// cancelingBody releases the context of its request.
type cancelingBody struct {
	io.ReadCloser
	cancel context.CancelFunc
}

// Close implements io.Closer.
func (b cancelingBody) Close() error {
	defer b.cancel()
	return b.ReadCloser.Close()
}

// race returns the first response of the two routes, and whether port forwarding gave it.
func (rs *routes) race(ctx context.Context, proxy, forward route) (_ *http.Response, forwarded bool, _ error) {
	wait := headStart
	if rs.firewalled.Load() {
		wait = shortHeadStart
	}
	first := try(ctx, proxy)
	select {
	case <-first.done:
		if !mayBeBlocked(first.err) || ctx.Err() != nil {
			return first.response, false, first.err
		}
	case <-time.After(wait):
	}
	second := try(ctx, forward)
	select {
	case <-first.done:
		if !mayBeBlocked(first.err) {
			second.abandon()
			return first.response, false, first.err
		}
		<-second.done
	case <-second.done:
	}
	if second.err == nil {
		first.abandon()
		return second.response, true, nil
	}
	<-first.done
	if !mayBeBlocked(first.err) || errors.Is(second.err, context.DeadlineExceeded) { // the node itself hangs
		return first.response, false, first.err
	}
	return nil, false, fault.New(fault.Transient, "the pod proxy, which a firewall may block, failed: %w; and port forwarding failed: %s",
		first.err, fault.Clip(second.err.Error(), 200))
}

// mayBeBlocked reports whether a firewall can explain an error of the proxy. A refused connection does not count:
// port forwarding would also reach a node that listens only on localhost, which no run can query. The API
// server reports that cause only as text.
func mayBeBlocked(err error) bool {
	unreached := apierrors.IsServiceUnavailable(err) || apierrors.IsInternalError(err) || apierrors.IsTimeout(err)
	return errors.Is(err, context.DeadlineExceeded) || unreached && !strings.Contains(err.Error(), syscall.ECONNREFUSED.Error())
}
