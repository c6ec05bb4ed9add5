package kube

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// fakeLink drops every request while it is cut.
type fakeLink struct{ cut atomic.Bool }

func (l *fakeLink) RoundTrip(r *http.Request) (*http.Response, error) {
	if l.cut.Load() {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

func TestALostMemberCostsOneTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		link := &fakeLink{}
		transport := failFastTransport{link, &outage{}}
		took := func(path string) time.Duration {
			ctx, cancel := context.WithTimeout(t.Context(), RequestTimeout)
			defer cancel()
			r, err := http.NewRequestWithContext(ctx, http.MethodGet, path, http.NoBody)
			require.NoError(t, err)
			start := time.Now()
			response, err := transport.RoundTrip(r)
			if require.Equal(t, link.cut.Load(), err != nil); err == nil {
				require.NoError(t, response.Body.Close())
			}
			return time.Since(start)
		}
		link.cut.Store(true)
		require.Equal(t, RequestTimeout, took("/pods/alice/proxy/status"))
		require.Equal(t, RequestTimeout, took("/pods"), "a pod that hangs is no outage")
		require.Equal(t, probeWait, took("/pods"))
		require.Zero(t, took("/pods/alice/proxy/status"))
		link.cut.Store(false)
		time.Sleep(RequestTimeout) // virtual time, in which the probe ends
		require.Zero(t, took("/pods"))
	})
}
