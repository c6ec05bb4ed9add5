package kube

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/sethvargo/go-retry"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	utilnet "k8s.io/apimachinery/pkg/util/net"
)

// A request is repeated immediately, and again after each pause. The pauses take 0.6 seconds in all, which is
// short against the lock's TTL and a jail deadline.
const (
	pauses     = 2
	firstPause = 200 * time.Millisecond
)

// BriefFailure reports whether a request has failed as it does when etcd elects a leader or one of
// several API servers restarts. It may have taken effect.
func BriefFailure(err error) bool {
	for ; err != nil; err = errors.Unwrap(err) { // IsProbableEOF does not unwrap
		if apierrors.IsInternalError(err) || apierrors.IsServiceUnavailable(err) || utilnet.IsProbableEOF(err) {
			return true
		}
	}
	return false
}

// Repeat sends an idempotent write again after a BriefFailure. If no attempt succeeds, it returns the first
// error: a later one would hide that the outcome is unknown.
func Repeat(ctx context.Context, write func() error) error {
	first := write()
	if !BriefFailure(first) {
		return first
	}
	err := retry.Do(ctx, retry.WithMaxRetries(pauses, retry.NewExponential(firstPause)), func(context.Context) error {
		err := write()
		if BriefFailure(err) {
			return retry.RetryableError(err)
		}
		return err
	})
	if err != nil {
		return first
	}
	return nil
}

// repeatReads is a transport that sends a read again after status 500 or 503. client-go repeats it only
// after a lost connection, or if the response has a Retry-After header.
type repeatReads struct{ next http.RoundTripper }

// WrappedRoundTripper lets client-go reach the transport below.
func (t repeatReads) WrappedRoundTripper() http.RoundTripper { return t.next }

// RoundTrip implements http.RoundTripper.
func (t repeatReads) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(r)
	if r.Method != http.MethodGet || reachesPod(r) {
		return response, err
	}
	for _, pause := range [pauses + 1]time.Duration{0, firstPause, 2 * firstPause} {
		if err != nil || !briefStatus(response) {
			break
		}
		select {
		case <-r.Context().Done():
			return response, nil
		case <-time.After(pause):
		}
		_ = response.Body.Close() // the next response replaces it
		response, err = t.next.RoundTrip(r)
	}
	return response, err
}

func briefStatus(r *http.Response) bool {
	return (r.StatusCode == http.StatusInternalServerError || r.StatusCode == http.StatusServiceUnavailable) &&
		r.Header.Get("Retry-After") == ""
}
