package members

import (
	"errors"
	"net/http"
	"net/url"
	"sync/atomic"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// nameCheckTransport checks before the first request that the cluster's stored member name matches the context's
// name. A context that points to the wrong member cluster would show running validators as missing.
type nameCheckTransport struct {
	member    *Member
	next      http.RoundTripper
	confirmed atomic.Bool
}

// WrappedRoundTripper lets client-go find the transport.
func (t *nameCheckTransport) WrappedRoundTripper() http.RoundTripper { return t.next }

// RoundTrip implements http.RoundTripper.
func (t *nameCheckTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if !t.confirmed.Load() {
		err := t.member.readName(r.Context())
		if request, ok := errors.AsType[*url.Error](err); ok { // unwrap it, because the HTTP client adds the URL of the caller's request
			return nil, request.Err
		}
		// If the credentials are rejected or may not read the name, send the request anyway, so that it returns its own
		// result.
		if err != nil && !apierrors.IsForbidden(err) && !apierrors.IsUnauthorized(err) {
			return nil, err
		}
		t.confirmed.Store(!apierrors.IsUnauthorized(err))
	}
	return t.next.RoundTrip(r)
}
