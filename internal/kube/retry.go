package kube

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/sethvargo/go-retry"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	utilnet "k8s.io/apimachinery/pkg/util/net"

	"github.com/rollcall-dev/rollcall/internal/backoff"
)

// A failed request is retried up to three times: immediately, after 0.2 seconds, and after another 0.4 seconds. These
// two pauses are too short to let an operation's lock on the validator network expire, or to get a validator jailed.
const (
	retryPauseCount = 2
	firstRetryPause = 200 * time.Millisecond
)

// IsBriefFailure reports whether an error is typical of a short disruption, such as an etcd leader election or the
// restart of one of several API servers. The failed request may still have taken effect.
func IsBriefFailure(err error) bool {
	for ; err != nil; err = errors.Unwrap(err) { // IsProbableEOF does not unwrap
		if apierrors.IsInternalError(err) || apierrors.IsServiceUnavailable(err) || utilnet.IsProbableEOF(err) {
			return true
		}
	}
	return false
}

// RetryIdempotentWrite calls write, and retries it while IsBriefFailure is true for the error. If no attempt succeeds,
// it returns the error of the first attempt. Suppose that the first attempt loses its connection, and the second is
// rejected. The rejection would suggest that nothing was written, although the first attempt may have taken effect.
func RetryIdempotentWrite(ctx context.Context, write func() error) error {
	firstErr := write()
	if !IsBriefFailure(firstErr) {
		return firstErr
	}
	err := backoff.Retry(ctx, retry.WithMaxRetries(retryPauseCount, retry.NewExponential(firstRetryPause)), func(context.Context) error {
		err := write()
		if IsBriefFailure(err) {
			return retry.RetryableError(err)
		}
		return err
	})
	if err != nil {
		return firstErr
	}
	return nil
}

// readRetryTransport is a transport that retries a read after status 500 or 503. client-go retries a read only after a
// lost connection, or if the response has a Retry-After header.
type readRetryTransport struct{ next http.RoundTripper }

// WrappedRoundTripper lets client-go reach the transport below.
func (t readRetryTransport) WrappedRoundTripper() http.RoundTripper { return t.next }

// RoundTrip implements http.RoundTripper.
func (t readRetryTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(request)
	if request.Method != http.MethodGet || isForwardedToPod(request) {
		return response, err
	}
	for _, pause := range [retryPauseCount + 1]time.Duration{0, firstRetryPause, 2 * firstRetryPause} {
		if err != nil || !hasRetryableStatus(response) {
			break
		}
		select {
		case <-request.Context().Done():
			return response, nil
		case <-time.After(pause):
		}
		_ = response.Body.Close() // the next response replaces it
		response, err = t.next.RoundTrip(request)
	}
	return response, err
}

func hasRetryableStatus(r *http.Response) bool {
	return (r.StatusCode == http.StatusInternalServerError || r.StatusCode == http.StatusServiceUnavailable) &&
		r.Header.Get("Retry-After") == ""
}
