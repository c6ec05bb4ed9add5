package kube

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// denialsKey is the context key of an *atomic.Bool. accessTracker sets that flag if the API server denies a request
// that it has allowed before.
type denialsKey struct{}

// TraceDenials helps a caller to recognize a temporary denial: an API server that is starting denies valid requests for
// a moment.
//
// Send requests with the returned context. wasAllowedBefore then reports whether an error is a denial (status 401, or
// 403 for a missing permission) of a request that the API server has earlier allowed for the same Clients.
func TraceDenials(ctx context.Context) (_ context.Context, wasAllowedBefore func(error) bool) {
	deniedAfterSuccess := &atomic.Bool{}
	return context.WithValue(ctx, denialsKey{}, deniedAfterSuccess), func(err error) bool {
		return deniedAfterSuccess.Load() && (apierrors.IsUnauthorized(err) || apierrors.IsForbidden(err) && AdmissionAdvice(err.Error()).IsEmpty())
	}
}

// accessTracker is a transport that remembers which requests the API server has allowed.
type accessTracker struct {
	next    http.RoundTripper
	allowed sync.Map // the keys are "METHOD PATH"
}

// RoundTrip implements http.RoundTripper.
func (a *accessTracker) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := a.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	request := r.Method + " " + r.URL.Path
	switch code := response.StatusCode; {
	case code == http.StatusUnauthorized, code == http.StatusForbidden:
		if deniedAfterSuccess, ok := r.Context().Value(denialsKey{}).(*atomic.Bool); ok {
			_, wasAllowed := a.allowed.Load(request)
			deniedAfterSuccess.Store(wasAllowed)
		}
	case code < http.StatusBadRequest, code == http.StatusNotFound: // status 404 also shows that the request was authorized
		a.allowed.Store(request, struct{}{})
	}
	return response, nil
}

// WrappedRoundTripper lets client-go reach the transport below, to close its idle connections.
func (a *accessTracker) WrappedRoundTripper() http.RoundTripper { return a.next }
