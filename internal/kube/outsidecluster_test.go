package kube

import (
	"net/http"
	"net/http/httptest"
	"net/url"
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
		{"http", "127.0.0.1", proxyTarget{}},
	} {
		got, inside := resolveClusterHost(c.scheme, c.host, "own")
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
	_, err = OutsideClusterTransport{Clients: &Clients{}}.RoundTrip(r) //nolint:bodyclose // there is no response
	require.ErrorIs(t, err, ErrAddressNotAllowed)
}

func TestANodeWithAPublicNameIsQueriedDirectly(t *testing.T) {
	t.Parallel()
	for host, want := range map[string]bool{
		"bob.example.com": false, "validator-0.example.de": false, "bob.example.network": false, "example.com": false,
		"bob": true, "bob-0.nodes": true, "bob.nodes.own": true, "bob.own.svc": true, "bob-0.nodes.own.svc.cluster.local.": true,
	} {
		require.Equal(t, want, IsClusterInternalURL(&url.URL{Scheme: "http", Host: host + ":26657"}, "own"), host)
	}
}
