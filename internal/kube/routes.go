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

// This file chooses between the two routes from the API server to a pod: the pod proxy and port forwarding.
//
// The firewalls of many managed clusters let the API server reach the kubelet, but not a chain node's RPC port. They
// drop the packets, so the pod proxy hangs. The first request to a port is therefore sent by the proxy and, after a
// delay, also by port forwarding. The route that responds first is kept until it fails. A chain node may thus get a
// request twice, which is harmless for a query and for a signed transaction.
const (
	// proxyHeadStart is how long the proxy may take before port forwarding is tried too.
	proxyHeadStart = time.Second
	// shortProxyHeadStart is used instead of proxyHeadStart once port forwarding was faster for another pod of the cluster.
	shortProxyHeadStart = 200 * time.Millisecond
)

// route sends a request to a pod.
type route func(context.Context) (*http.Response, error)

// routeCache remembers how the pods of a cluster are reached.
type routeCache struct {
	// transportByPort maps a targetPort to its port-forwarding http.RoundTripper, or to nil if the proxy works.
	transportByPort sync.Map
	// proxySeemsBlocked is true if port forwarding has won the latest race.
	proxySeemsBlocked atomic.Bool
}

type targetPort struct {
	proxyTarget
	port string
}

func (rs *routeCache) remember(key targetPort, forwarder http.RoundTripper, forwarded bool) {
	rs.proxySeemsBlocked.Store(forwarded)
	if !forwarded {
		forwarder = nil
	}
	rs.transportByPort.Store(key, forwarder)
}

// attempt is a request that is sent in the background. response and err are valid once done is closed.
type attempt struct {
	done     chan struct{}
	cancel   context.CancelFunc
	response *http.Response
	err      error
}

func startAttempt(ctx context.Context, send route) *attempt {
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

// abandon cancels the attempt, and closes its response if it has a response.
func (a *attempt) abandon() {
	a.cancel()
	<-a.done
	if a.err == nil {
		_ = a.response.Body.Close()
	}
}

// cancelingBody is a response body that cancels its request's context when it is closed.
type cancelingBody struct {
	io.ReadCloser
	cancel context.CancelFunc
}

// Close implements io.Closer.
func (b cancelingBody) Close() error {
	defer b.cancel()
	return b.ReadCloser.Close()
}

// race sends a request by the proxy, and also by port forwarding if the proxy is slow or seems blocked. It returns the
// first response. forwarded is true if that response came by port forwarding.
func (rs *routeCache) race(ctx context.Context, proxy, forward route) (_ *http.Response, forwarded bool, _ error) {
	wait := proxyHeadStart
	if rs.proxySeemsBlocked.Load() {
		wait = shortProxyHeadStart
	}
	viaProxy := startAttempt(ctx, proxy)
	select {
	case <-viaProxy.done:
		if !mightBeFirewallError(viaProxy.err) || ctx.Err() != nil {
			return viaProxy.response, false, viaProxy.err
		}
	case <-time.After(wait):
	}
	viaForwarding := startAttempt(ctx, forward)
	select {
	case <-viaProxy.done:
		if !mightBeFirewallError(viaProxy.err) {
			viaForwarding.abandon()
			return viaProxy.response, false, viaProxy.err
		}
		<-viaForwarding.done
	case <-viaForwarding.done:
	}
	if viaForwarding.err == nil {
		viaProxy.abandon()
		return viaForwarding.response, true, nil
	}
	<-viaProxy.done
	// If port forwarding has timed out too, the likely cause is a chain node that hangs, not a firewall.
	chainNodeHangs := errors.Is(viaForwarding.err, context.DeadlineExceeded)
	if !mightBeFirewallError(viaProxy.err) || chainNodeHangs {
		return viaProxy.response, false, viaProxy.err
	}
	return nil, false, fault.New(fault.Transient, "the pod proxy, which a firewall may block, failed: %w; and port forwarding failed: %s",
		viaProxy.err, fault.Truncate(viaForwarding.err.Error(), 200))
}

// mightBeFirewallError reports whether a firewall can explain an error of the proxy.
//
// A refused connection does not count. Suppose that a chain node listens only on localhost, and so refuses the proxy's
// connection. Port forwarding would still reach that node, and the user's command would succeed. But Rollcall's pods in
// the cluster connect to the pod's IP address, and cannot query the node. The user must see the error to learn that.
//
// The API server reports a refused connection only in the text of the error.
func mightBeFirewallError(err error) bool {
	isUnreachable := apierrors.IsServiceUnavailable(err) || apierrors.IsInternalError(err) || apierrors.IsTimeout(err)
	return errors.Is(err, context.DeadlineExceeded) || isUnreachable && !strings.Contains(err.Error(), syscall.ECONNREFUSED.Error())
}
