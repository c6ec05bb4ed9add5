package kube

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhichWitnessesAreReachedThroughTheAPIServer(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		scheme, host string
		want         proxyTarget
	}{
		{"http", "sentry", proxyTarget{"own", "services", "sentry"}},
		{"http", "sentry.edge", proxyTarget{"edge", "services", "sentry"}},
		{"http", "sentry-0.sentry", proxyTarget{"own", "pods", "sentry-0"}},
		{"http", "sentry-0.sentry.edge", proxyTarget{"edge", "pods", "sentry-0"}},
		{"https", "sentry.edge.svc.cluster.local", proxyTarget{"edge", "services", "sentry"}},
		{"https", "rpc.example.com", proxyTarget{}},
		{"http", "bob.example.com", proxyTarget{}},
		{"http", "validator-0.example.de", proxyTarget{}},
		{"http", "bob.example.network", proxyTarget{}},
		{"http", "example.com", proxyTarget{}},
		{"http", "bob.nodes.own", proxyTarget{"own", "pods", "bob"}},
		{"http", "bob-0.nodes.dev", proxyTarget{"dev", "pods", "bob-0"}},
		{"http", "bob.nodes.net.svc", proxyTarget{"net", "pods", "bob"}},
		{"http", "127.0.0.1", proxyTarget{}},
	} {
		got, inside := clusterName(c.scheme, c.host, "own")
		require.Equal(t, c.want, got, c.host)
		require.Equal(t, c.want.name != "", inside, c.host)
	}
}

func TestAPlainAddressIsNotQueriedFromOutside(t *testing.T) {
	t.Parallel()
	local := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the request was sent") }))
	t.Cleanup(local.Close)
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, local.URL, http.NoBody)
	require.NoError(t, err)
	_, err = FromOutside{Clients: &Clients{}}.RoundTrip(r) //nolint:bodyclose // there is no response
	require.ErrorIs(t, err, ErrInsideOnly)
}
