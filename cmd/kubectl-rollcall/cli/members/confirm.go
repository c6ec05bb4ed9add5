package members

import (
	"errors"
	"net/http"
	"net/url"
	"sync/atomic"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// confirming is a transport that first compares the context's name with the cluster's own. A context that
// leads to another member would show running validators as missing.
type confirming struct {
	member    *Member
	next      http.RoundTripper
	confirmed atomic.Bool
}

// WrappedRoundTripper lets client-go find the transport.
func (t *confirming) WrappedRoundTripper() http.RoundTripper { return t.next }

// RoundTrip implements http.RoundTripper.
func (t *confirming) RoundTrip(r *http.Request) (*http.Response, error) {
	if !t.confirmed.Load() {
		err := t.member.readName(r.Context())
		if request, ok := errors.AsType[*url.Error](err); ok { // the caller's error names its own URL
			return nil, request.Err
		}
		// Credentials that are rejected, or may not read the name, get their answer from the request itself.
		if err != nil && !apierrors.IsForbidden(err) && !apierrors.IsUnauthorized(err) {
			return nil, err
		}
		t.confirmed.Store(!apierrors.IsUnauthorized(err))
	}
	return t.next.RoundTrip(r)
}
