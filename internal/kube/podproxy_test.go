package kube

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"
)

func TestToPods(t *testing.T) {
	t.Parallel()
	const refusal = `{"kind":"Status","apiVersion":"v1","status":"Failure","message":"pods is forbidden","reason":"Forbidden","code":403}`
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		switch r.URL.Path {
		case "/api/v1/namespaces/ns/pods/http:node-0:26657/proxy/rpc":
			_, _ = io.WriteString(w, r.Method+" "+string(body)+" "+r.Header.Get("Content-Type"))
		case "/api/v1/namespaces/ns/pods/https:node-1:443/proxy":
			http.Error(w, "<html>", http.StatusTeapot) // the pod's own
		case "/api/v1/namespaces/ns/pods/http:node-2:26657/proxy":
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusForbidden)
			_, _ = io.WriteString(w, refusal)
		case "/api/v1/namespaces/ns/pods/http:node-3:26657/proxy":
			http.Error(w, `{"kind":"Status","apiVersion":"v1","status":"Failure","message":"address not allowed","reason":"BadRequest","code":400}`, http.StatusBadRequest)
		default:
			t.Errorf("asked for %s", r.URL)
		}
	}))
	defer server.Close()
	c, err := New(&rest.Config{Host: server.URL}, "ns")
	require.NoError(t, err)
	client := &http.Client{Transport: PodProxyTransport{c}}
	post := func(url string) (string, int, error) {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader("question"))
		require.NoError(t, err)
		r.Header.Set("Content-Type", "application/json")
		a, err := client.Do(r)
		if err != nil {
			return "", 0, err
		}
		defer a.Body.Close()
		b, err := io.ReadAll(a.Body)
		require.NoError(t, err)
		return string(b), a.StatusCode, nil
	}
	answer, code, err := post("http://node-0:26657/rpc")
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, code)
	require.Equal(t, "POST question application/json", answer)

	answer, code, err = post("https://node-1:443")
	require.NoError(t, err, "whatever a pod answers is for the caller")
	require.Equal(t, http.StatusTeapot, code)
	require.Equal(t, "<html>\n", answer)

	_, _, err = post("http://node-2:26657")
	require.True(t, apierrors.IsForbidden(err), "the API server's own answer is no pod's: %v", err)

	_, _, err = post("http://node-3:26657")
	require.True(t, apierrors.IsBadRequest(err), "the API server refuses a pod without an address: %v", err)
}
