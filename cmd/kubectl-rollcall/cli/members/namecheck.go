package members

import (
	"errors"
	"net/http"
	"net/url"
	"sync/atomic"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// nameCheckTransport verifies, before the first request, that a kubeconfig context leads to the right Kubernetes cluster. Each cluster of a
// network stores its own name, which must equal the context's name. Without this check, a context that points to the wrong cluster would show
// running validators as missing.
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
		err := t.member.checkStoredName(r.Context())
		if urlErr, ok := errors.AsType[*url.Error](err); ok { // unwrap it, because the HTTP client wraps the error again with the caller's URL
			return nil, urlErr.Err
		}
		// If the credentials are rejected, or lack permission to read the name, send the caller's request anyway, so that the caller gets the
		// API server's response to that request.
		if err != nil && !apierrors.IsForbidden(err) && !apierrors.IsUnauthorized(err) {
			return nil, err
		}
		t.confirmed.Store(!apierrors.IsUnauthorized(err))
	}
	return t.next.RoundTrip(r)
}
