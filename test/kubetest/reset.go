package kubetest

import (
	"net/http"
	"sync/atomic"
	"syscall"

	"k8s.io/client-go/rest"
)

// Reset breaks the connection of every other request with a method, starting with the first.
type Reset struct {
	Method string
	// Applied is true if the API server gets the request, so that only its reply is lost.
	Applied bool
	// Meanwhile runs before the client sees the error. It may be nil.
	Meanwhile func()
}

// Edit is an edit for Clients.
func (r Reset) Edit(c *rest.Config) {
	c.Wrap(func(next http.RoundTripper) http.RoundTripper { return &resetter{Reset: r, next: next} })
}

type resetter struct {
	Reset
	next     http.RoundTripper
	requests atomic.Int64
}

// RoundTrip implements http.RoundTripper.
func (r *resetter) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.Method != r.Method || r.requests.Add(1)%2 == 0 {
		return r.next.RoundTrip(request)
	}
	if r.Applied {
		response, err := r.next.RoundTrip(request)
		if err != nil {
			return nil, err
		}
		_ = response.Body.Close()
	}
	if r.Meanwhile != nil {
		r.Meanwhile()
	}
	return nil, syscall.ECONNRESET
}
