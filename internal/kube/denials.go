package kube

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// denialsKey is the context key of the flag that TraceDenials reads.
type denialsKey struct{}

// TraceDenials returns a context for API requests, and a function that reports whether an error
// is the denial (401, or 403 for a missing permission) of such a request that the same Clients
// were allowed before. An API server that is starting denies requests for a moment.
func TraceDenials(ctx context.Context) (_ context.Context, wasAllowed func(error) bool) {
	flag := &atomic.Bool{}
	return context.WithValue(ctx, denialsKey{}, flag), func(err error) bool {
		return flag.Load() && (apierrors.IsUnauthorized(err) || apierrors.IsForbidden(err) && Refusal(err.Error()).Empty())
	}
}

// accessLog is a transport that remembers which requests the API server has allowed.
type accessLog struct {
	next    http.RoundTripper
	allowed sync.Map // by method and path
}

// RoundTrip implements http.RoundTripper.
func (a *accessLog) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := a.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	request := r.Method + " " + r.URL.Path
	switch code := answer.StatusCode; {
	case code == http.StatusUnauthorized, code == http.StatusForbidden:
		if flag, ok := r.Context().Value(denialsKey{}).(*atomic.Bool); ok {
			_, before := a.allowed.Load(request)
			flag.Store(before)
		}
	case code < http.StatusBadRequest, code == http.StatusNotFound: // authorization precedes the lookup
		a.allowed.Store(request, struct{}{})
	}
	return answer, nil
}

// WrappedRoundTripper lets client-go reach the transport below, to close its idle connections.
func (a *accessLog) WrappedRoundTripper() http.RoundTripper { return a.next }
