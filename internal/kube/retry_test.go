package kube

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

func TestWhichWritesAreRepeated(t *testing.T) {
	t.Parallel()
	election, closed := apierrors.NewInternalError(errors.New("etcdserver: leader changed")), &url.Error{Op: "Patch", Err: io.EOF}
	for name, c := range map[string]struct {
		replies []error
		want    error
	}{
		"a success":                  {replies: []error{nil}},
		"brief failures":             {replies: []error{election, closed, apierrors.NewServiceUnavailable("shutting down"), nil}},
		"a failure that lasts":       {[]error{election, closed, closed, closed}, election},
		"a rejection of the repeat":  {[]error{closed, apierrors.NewBadRequest("rejected")}, closed},
		"a timeout":                  {[]error{context.DeadlineExceeded}, context.DeadlineExceeded},
		"an API server that is down": {[]error{syscall.ECONNREFUSED}, syscall.ECONNREFUSED},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				sent := 0
				err := RetryIdempotentWrite(t.Context(), func() error {
					sent++
					return WrapAPIError(c.replies[sent-1], "patch", "pods", "ns", "a")
				})
				require.ErrorIs(t, err, c.want)
				require.Len(t, c.replies, sent)
			})
		})
	}
}

// fakeStatuses is a transport that responds with each status in turn.
type fakeStatuses struct {
	statuses []int
	header   http.Header
	requests int
}

func (f *fakeStatuses) RoundTrip(*http.Request) (*http.Response, error) {
	f.requests++
	return &http.Response{StatusCode: f.statuses[min(f.requests, len(f.statuses))-1], Header: f.header, Body: http.NoBody}, nil
}

func TestWhichReadsAreRepeated(t *testing.T) {
	t.Parallel()
	const pod = "/api/v1/namespaces/demo/pods/validator-0"
	for name, c := range map[string]struct {
		method, path     string
		fake             fakeStatuses
		requests, status int
	}{
		"brief failures":        {http.MethodGet, pod, fakeStatuses{statuses: []int{500, 503, 200}}, 3, 200},
		"a lasting failure":     {http.MethodGet, pod, fakeStatuses{statuses: []int{503}}, 4, 503},
		"an answer":             {http.MethodGet, pod, fakeStatuses{statuses: []int{404}}, 1, 404},
		"a write":               {http.MethodDelete, pod, fakeStatuses{statuses: []int{500}}, 1, 500},
		"a node that is down":   {http.MethodGet, pod + ":26657/proxy/status", fakeStatuses{statuses: []int{503}}, 1, 503},
		"one client-go repeats": {http.MethodGet, pod, fakeStatuses{statuses: []int{503}, header: http.Header{"Retry-After": {"1"}}}, 1, 503},
	} {
		synctest.Test(t, func(t *testing.T) {
			response, err := readRetryTransport{&c.fake}.RoundTrip(httptest.NewRequestWithContext(t.Context(), c.method, c.path, http.NoBody))
			require.NoError(t, err, name)
			require.NoError(t, response.Body.Close(), name)
			require.Equal(t, c.status, response.StatusCode, name)
			require.Equal(t, c.requests, c.fake.requests, name)
		})
	}
}
