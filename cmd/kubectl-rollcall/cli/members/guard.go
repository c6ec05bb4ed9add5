package members

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"sync/atomic"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// guard is the transport to a member. It sends requests only while the member's last probe has succeeded. So a
// cluster that drops packets costs a command one timeout, and not one for each request.
type guard struct {
	next  http.RoundTripper
	probe func(context.Context) error

	probing atomic.Bool
	result  atomic.Pointer[error] // of the last probe
	probed  chan struct{}         // closed after the first probe
}

func newGuard(next http.RoundTripper, probe func(context.Context) error) *guard {
	return &guard{next: next, probe: probe, probed: make(chan struct{})}
}

// RoundTrip implements http.RoundTripper.
func (g *guard) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx := r.Context()
	if last := g.result.Load(); last == nil || *last != nil {
		g.startProbe(ctx)
	}
	select {
	case <-g.probed:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if err := *g.result.Load(); err != nil {
		return nil, err
	}
	answer, err := g.next.RoundTrip(r)
	if err != nil {
		g.startProbe(ctx)
	}
	return answer, err
}

func (g *guard) startProbe(ctx context.Context) {
	if g.probing.Swap(true) {
		return
	}
	go func() {
		defer g.probing.Store(false)
		if err := g.probe(context.WithoutCancel(ctx)); g.result.Swap(&err) == nil {
			close(g.probed)
		}
	}()
}

// probe checks that the cluster responds, and does not have another member's name. A context that leads to
// another member would show running validators as missing, and count twice in a majority.
func (m *Member) probe(ctx context.Context) error {
	err := m.readName(ctx)
	if apierrors.IsForbidden(err) || apierrors.IsUnauthorized(err) { // each request gets its own answer
		return nil
	}
	if request, ok := errors.AsType[*url.Error](err); ok { // the caller's error names its own URL
		return request.Err
	}
	return err
}
